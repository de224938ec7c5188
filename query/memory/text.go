package memory

import "unsafe"

// TextCharge counts a string that several objects of a session keep alive, such as the text of a Query message that
// has prepared a thousand statements. Each object has its own TextCharge, and the account counts the string once,
// until the last charge is released. The zero value counts nothing. The session's goroutine owns it.
type TextCharge struct{ text *sharedText }

type sharedText struct {
	key     textKey
	charge  Charge
	holders int
}

// textKey identifies the memory of a string. An equal string that has arrived in another message is another copy.
type textKey struct {
	data   *byte
	length int
}

// KeepText is Charge.Keep for a string. The caller must release the result.
func (a *Account) KeepText(text string) (TextCharge, error) {
	if text == "" {
		return TextCharge{}, nil
	}
	key := textKey{unsafe.StringData(text), len(text)}
	shared := a.texts[key]
	if shared == nil {
		shared = &sharedText{key: key}
		if err := shared.charge.Keep(a, int64(len(text))); err != nil {
			return TextCharge{}, err
		}
		a.texts[key] = shared
	}
	shared.holders++
	return TextCharge{shared}, nil
}

// Release ends the charge.
func (c *TextCharge) Release() {
	shared := c.text
	if shared == nil {
		return
	}
	c.text = nil
	shared.holders--
	if shared.holders == 0 {
		delete(shared.charge.account.texts, shared.key)
		shared.charge.Release()
	}
}
