// An application on GORM: go run ./gorm DSN. Panics on surprise.
package main

import (
	"errors"
	"fmt"
	"os"
	"time"

	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
)

// Entry is a row of the stream. The log sets term and appended_at, so they are only read.
type Entry struct {
	EntryID    int64     `gorm:"primaryKey"`
	Term       int64     `gorm:"->"`
	AppendedAt time.Time `gorm:"->"`
	Data       []byte
}

func (Entry) TableName() string { return "gorm" }

func main() {
	db, err := gorm.Open(postgres.Open(os.Args[1]), &gorm.Config{Logger: logger.Discard, TranslateError: true})
	check(err)
	pool, err := db.DB()
	check(err)
	pool.SetMaxOpenConns(1) // a claim belongs to a session
	check(db.Exec("CREATE STREAM gorm").Error)
	describe(db)
	check(db.Exec("CLAIM STREAM gorm").Error)

	one := Entry{Data: []byte("one")}
	check(db.Create(&one).Error)
	expect(1, one.EntryID)
	many := make([]Entry, 20)
	for i := range many {
		many[i].Data = fmt.Append(nil, i)
	}
	check(db.CreateInBatches(&many, 7).Error)
	expect(21, many[19].EntryID)
	back := errors.New("back")
	err = db.Transaction(func(tx *gorm.DB) error {
		check(tx.Create(&Entry{Data: []byte("dropped")}).Error)
		return back
	})
	expect(back, err)
	expect(true, errors.Is(db.Create(&Entry{EntryID: 21, Data: []byte("x")}).Error, gorm.ErrDuplicatedKey))

	var found []Entry
	check(db.Where("entry_id > ?", 1).Order("entry_id DESC").Limit(2).Find(&found).Error)
	expect("21 19 1", fmt.Sprintf("%d %s %d", found[0].EntryID, found[0].Data, found[0].Term))
	var count int64
	check(db.Model(&Entry{}).Where("entry_id IN ?", []int{1, 2, 99}).Count(&count).Error)
	expect(2, count)
	useColumns(db)
	useShared(db)
}

// Event is a row of a shared stream. A nil Version gets the next one.
type Event struct {
	EntryID int64 `gorm:"primaryKey"`
	Cart    string
	Version *int64
}

func (Event) TableName() string { return "gorm_events" }

func useShared(db *gorm.DB) {
	check(db.Exec("CREATE STREAM gorm_events (cart text) WITH (writers = 'any', key = 'cart')").Error)
	db = db.Session(&gorm.Session{SkipDefaultTransaction: true}) // ids are not known within a transaction
	events := []Event{{Cart: "c7"}, {Cart: "c7"}}
	check(db.Create(&events).Error)
	expect(2, events[1].EntryID)
	version := int64(2)
	expect(true, errors.Is(db.Create(&Event{Cart: "c7", Version: &version}).Error, gorm.ErrDuplicatedKey))
	check(db.Transaction(func(tx *gorm.DB) error {
		return tx.Table("gorm_events").Create(&struct{ Cart string }{"c7"}).Error
	}))
	var last Event
	check(db.Last(&last).Error)
	expect(3, *last.Version)
}

// Order is a row of a stream with columns.
type Order struct {
	EntryID  int64 `gorm:"primaryKey"`
	Customer string
	Amount   *float64
}

func (Order) TableName() string { return "gorm_orders" }

func useColumns(db *gorm.DB) {
	check(db.Exec("CREATE STREAM gorm_orders (customer varchar(20) NOT NULL, amount numeric(10,2) DEFAULT 1)").Error)
	check(db.Exec("CLAIM STREAM gorm_orders").Error)
	columns, err := db.Migrator().ColumnTypes(&Order{})
	check(err)
	length, _ := columns[3].Length()
	precision, scale, _ := columns[4].DecimalSize()
	value, _ := columns[4].DefaultValue()
	expect("20 10 2 1", fmt.Sprint(length, precision, scale, " ", value))
	amount := 2.499
	check(db.Create(&[]Order{{Customer: "anna"}, {Customer: "ben", Amount: &amount}}).Error)
	var found Order
	check(db.Where(&Order{Customer: "ben"}).First(&found).Error)
	expect("2 2.5", fmt.Sprint(found.EntryID, *found.Amount))
}

func describe(db *gorm.DB) {
	m := db.Migrator()
	expect(true, m.HasTable(&Entry{}))
	expect(true, m.HasColumn(&Entry{}, "data"))
	columns, err := m.ColumnTypes(&Entry{})
	check(err)
	expect(4, len(columns))
	key, _ := columns[0].PrimaryKey()
	expect("entry_id int8 true", fmt.Sprint(columns[0].Name(), " ", columns[0].DatabaseTypeName(), " ", key))
}

func expect[T comparable](want, got T) {
	if got != want {
		panic(fmt.Sprintf("%v, expected %v", got, want))
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
