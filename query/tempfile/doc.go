// Package tempfile keeps rows for which a statement has no memory. A Space is the directory of all
// statements, a File is that of one, and RowFiles are lists of rows in it.
package tempfile
