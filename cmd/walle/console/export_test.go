package console

import (
	"testing"
)
