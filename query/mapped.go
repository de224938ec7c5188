package query

// mapped returns the result of f for each element of a list.
func mapped[T, U any](list []T, f func(T) U) []U {
	out := make([]U, len(list))
	for i, v := range list {
		out[i] = f(v)
	}
	return out
}

// tryMapped is like mapped, but stops at the first error.
func tryMapped[T, U any](list []T, f func(T) (U, error)) (out []U, err error) {
	out = make([]U, len(list))
	for i, v := range list {
		if out[i], err = f(v); err != nil {
			return nil, err
		}
	}
	return out, nil
}
