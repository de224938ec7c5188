package seaweedfs

import (
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// Remove deletes the objects of Bucket whose keys contain a text, as a lifecycle rule would.
func (s *Server) Remove(ctx context.Context, part string) error {
	client, bucket := s.Client(), aws.String(Bucket)
	for pages := s3.NewListObjectsV2Paginator(client, &s3.ListObjectsV2Input{Bucket: bucket}); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return err
		}
		for _, object := range page.Contents {
			if !strings.Contains(*object.Key, part) {
				continue
			}
			if _, err := client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: bucket, Key: object.Key}); err != nil {
				return err
			}
		}
	}
	return nil
}
