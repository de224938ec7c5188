// Package spec holds the models of the protocol for the model checker Spin, and the test that runs them. It has no code
// of the product. docs/internals/models.md says what the models show, and what they leave out. Start at terms.pml.
//
// To run the models: go test -run . ./spec
package spec
