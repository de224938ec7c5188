package syntax

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Spelling returns a text that is equal for two trees if they differ only in their positions within the statement.
func Spelling(tree proto.Message) string {
	tree = proto.Clone(tree)
	forgetLocations(tree.ProtoReflect())
	packed, _ := proto.MarshalOptions{Deterministic: true}.Marshal(tree) // the tree was unmarshalled from such bytes
	return string(packed)
}

func forgetLocations(m protoreflect.Message) {
	if location := m.Descriptor().Fields().ByName("location"); location != nil && location.Kind() == protoreflect.Int32Kind {
		m.Clear(location)
	}
	eachMessage(m, forgetLocations)
}
