package output

import (
	"bufio"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/terminal"
)

// RegisterYes adds --yes to a command that asks for confirmation.
func RegisterYes(cmd *cobra.Command) {
	cmd.Flags().BoolP("yes", "y", false, "do not ask for confirmation")
}

// Confirm returns nil if the user agrees on the terminal to a deed that cannot be undone, such as "drop the stream".
func Confirm(cmd *cobra.Command, deed string) error {
	if !terminal.IsInput(cmd.InOrStdin()) {
		return fmt.Errorf("this would %s; add --yes to confirm", deed)
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "This will %s. It cannot be undone. Continue? [y/N] ", Escape(deed))
	answers := make(chan string, 1)
	go func() { // Ctrl-C does not end a read, so the goroutine may stay until the program exits
		answer, _ := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
		answers <- strings.ToLower(strings.TrimSpace(answer))
	}()
	var answer string
	select {
	case answer = <-answers:
	case <-cmd.Context().Done():
	}
	if answer != "y" && answer != "yes" {
		return errors.New("cancelled: nothing was changed")
	}
	return nil
}
