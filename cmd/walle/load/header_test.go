package load

import (
	"strings"
	"testing"
)

// A file whose header shows itself must need no flag. Without that header, it must not lose its first row.
func TestHeaderOrRow(t *testing.T) {
	for _, text := range []string{
		"Guest,Age\nAnna,31\nBo,4\n",
		"Guest,Paid\nAnna,n/a\nBo,$12.50\nCy,$7\n",
		"Party,Share\nGreen,12%\nRed,30%\n",
		"Guest,Mail\nAnna,anna@example.com\nBo,bo@example.com\n",
		"省份,人口\n广东,126\n浙江,65\n",
		"Guest,Arrival Date\nAnna,2024-01-30\nBo,2024-02-01\n",
		"Guest,created_at\nAnna,2024-01-30\nBo,2024-02-01\n",
		"x1,x2\n1,2\n3,4\n",
		"Guest,City\nAnna,Kansas City\nBo,Paris\n",
		"Guest Name,Home\nAnna,Rome\nBo,New York\nCy,San Jose\n",
		"Name\nadidas\nNike\nPuma\n",
		"Vorname;Wohnort\nJürgen;Köln\nÄnne;Ulm\n",
		"Nom;Métier\nZoé;juge\nLuc;maçon\n",
		"Имя\tРоль\nАнна\tврач\nОлег\tповар\n",
		"姓名,职业\n张三,医生\n李四,教师\n",
		"guest,home\nAnna,Rome\nBo,Paris\nCy,Oslo\n",
		"PHONE,MAKER\niPhone,Apple\nGalaxy,Samsung\nPixel,Google\n",
		"Code,State\nID,Idaho\nWA,Washington\nKY,Kentucky\n",
		"user,role\nalice,manager\nbob,engineer\ncarol,tester\n",
		"Question,Answer\nWhat is it?,A dog.\nwhy,because\n",
		"Artist,Album\nQueen,Innuendo\nAdele,Hello\n",
		"src,dst\nanna,bo\nbo,cy\n",
		"a,b\nAB-1,red\nCD-2,white\n",
		"Wing,Meal\nnorth,soup\n" + strings.Repeat("east,fish\nwest,veal\n", 4) + "north,soup\n",
	} {
		_, body, _ := strings.Cut(text, "\n")
		want := strings.NewReplacer(",", "|", ";", "|", "\t", "|").Replace(body)
		if rows, told := readTable(t, nil, text); rows != want {
			t.Errorf("%q: %q, and %q", text, rows, told)
		}
		if rows, told := readTable(t, nil, body); rows != "" || !strings.Contains(told, "--columns") {
			t.Errorf("%q: %q, and %q", body, rows, told)
		}
	}
}

// A first record with only such signs as a row has by chance must be refused, and both flags must settle it.
func TestDoubtfulHeader(t *testing.T) {
	const doubt, people = "If it is the header, add --header-line 1", "Anna,Rome\nBo,Paris\nCy,Oslo\n"
	const rows = "Anna|Rome\nBo|Paris\nCy|Oslo\n"
	wantReadings(t, []reading{
		{nil, "Guest,Home\n" + people, "", "", doubt},
		{nil, "Guest,Home\n" + people, "--header-line 1", rows, "guest text"},
		{nil, people, "--columns who,home", rows, "who text"},
		{nil, "bell hooks,Berea\n" + people, "", "", doubt},
		{nil, ",Anna,Rome\nDr,Bo,Paris\n", "", "", doubt},
		{nil, "Anna,Main St\nBo,12 High St\nCy,4 Elm Rd\n", "", "", doubt},
		{nil, "Anna,absent\nBo,12\nCy,sick\nDi,14\n", "", "", doubt},
		{nil, "Anna,never\nBo,2024-01-30\nCy,2024-02-01\n", "", "", doubt},
		{nil, "Anna,not yet\nBo,2024-01-30 09:00\n", "", "", doubt},
		{nil, "London,SW1A\nParis,75001\nRome,00100\n", "", "", doubt},
		{nil, "Soup\n" + strings.Repeat("Fish\nVeal\n", 4), "", "", doubt},
		{nil, "AB-1,red_wine\nCD-2,white_wine\n", "", "", doubt},
		{nil, "a,b\nb,c\nc,d\n", "", "", doubt},
		{nil, "north,10-19,open\nsouth,20-29,open\nnorth,30-39,closed\n", "", "", doubt},
		{nil, "name,type,city\nAnna,type,Rome\n", "", "Anna|type|Rome\n", "name text"},
		{nil, "name,home\nAnna,Rome\nname,home\nBo,Oslo\n", "", "Anna|Rome\nBo|Oslo\n", "name text"},
	})
}
