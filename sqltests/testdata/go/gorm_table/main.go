// An event store on GORM that knows nothing of WALLE: go run ./gorm_table DSN DSN. Panics on surprise.
package main

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/clause"
	"gorm.io/gorm/logger"
)

// Booking is an event of an account.
type Booking struct {
	ID        uint
	Account   string  `gorm:"size:40;not null;uniqueIndex:account_version"`
	Version   int     `gorm:"not null;uniqueIndex:account_version"`
	Request   *string `gorm:"uniqueIndex"`
	Token     string  `gorm:"type:uuid;unique;default:uuid_generate_v4()"`
	Balance   int
	CreatedAt time.Time
}

func main() {
	first := start(os.Args[1])
	opened := Booking{Account: "anna", Request: new("open"), Balance: 100}
	expect(nil, first.Create(&opened).Error)
	expect("1 36", fmt.Sprint(opened.ID, len(opened.Token)))

	second := start(os.Args[2]) // it migrates a table that has rows
	for _, rival := range []Booking{{Account: "anna"}, {Account: "ben", Request: opened.Request}, {Account: "ben", Token: opened.Token}} {
		expect(true, errors.Is(second.Create(&rival).Error, gorm.ErrDuplicatedKey))
		skipped := second.Clauses(clause.OnConflict{DoNothing: true}).Create(&rival)
		expect("<nil> 0", fmt.Sprint(skipped.Error, skipped.RowsAffected))
	}

	var workers sync.WaitGroup
	for _, db := range []*gorm.DB{first, second, first, second} {
		workers.Go(func() { withdrawAll(db, "anna") })
	}
	workers.Wait()
	var history []Booking
	expect(nil, second.Where(&Booking{Account: "anna"}).Order("version").Find(&history).Error)
	expect(21, len(history))
	for i, b := range history {
		expect([2]int{i, 100 - 5*i}, [2]int{b.Version, b.Balance})
	}
	var latest Booking
	expect(nil, first.Last(&latest).Error)
	expect(history[20].Token, latest.Token)
	expect(gorm.ErrRecordNotFound, first.Where("id > ?", latest.ID).First(&Booking{}).Error)
}

func start(dsn string) *gorm.DB {
	db, err := gorm.Open(postgres.Open(dsn), &gorm.Config{Logger: logger.Discard, TranslateError: true})
	expect(nil, err)
	expect(nil, db.Exec(`CREATE EXTENSION IF NOT EXISTS "uuid-ossp"`).Error)
	expect(nil, db.AutoMigrate(&Booking{}))
	return db
}

// withdrawAll empties an account in small steps. Only the unique index keeps two workers from taking the same money.
func withdrawAll(db *gorm.DB, account string) {
	for {
		var last Booking
		expect(nil, db.Where(&Booking{Account: account}).Order("version DESC").Take(&last).Error)
		if last.Balance == 0 {
			return
		}
		err := db.Create(&Booking{Account: account, Version: last.Version + 1, Balance: last.Balance - 5}).Error
		if !errors.Is(err, gorm.ErrDuplicatedKey) {
			expect(nil, err)
		}
	}
}

func expect[T comparable](want, got T) {
	if got != want {
		panic(fmt.Sprintf("%v, expected %v", got, want))
	}
}
