package recovery_test

import (
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

func TestMain(m *testing.M) {
	longtest.MostlyWaiting()
	m.Run()
}
