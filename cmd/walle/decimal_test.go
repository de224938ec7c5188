package main

import "testing"

// A number with leading zeros, as in the name of a file, must not choose another entry.
func TestLeadingZeros(t *testing.T) {
	for _, path := range [][]string{{"restore"}, {"tail"}} {
		cmd, _, err := rootCommand().Find(path)
		if err != nil {
			t.Fatal(err)
		}
		for text, want := range map[string]string{"010": "10", "009": "9", "00": "0", "100": "100", "0x10": "16"} {
			if err := cmd.Flags().Set("from", text); err != nil || cmd.Flag("from").Value.String() != want {
				t.Errorf("%s --from %s is %s: %v", path, text, cmd.Flag("from").Value, err)
			}
		}
	}
}

// The same must hold for a flag that subcommands inherit.
func TestLeadingZerosOfInheritedFlag(t *testing.T) {
	cmd, _, err := rootCommand().Find([]string{"cert", "ca"})
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.ParseFlags([]string{"--days", "030"}); err != nil || cmd.Flag("days").Value.String() != "30" {
		t.Errorf("--days 030 is %s: %v", cmd.Flag("days").Value, err)
	}
}
