// Prints offset, key and value of the records of a partition, as kafka-go reads them, up to the key "end".
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	kafka "github.com/segmentio/kafka-go"
)

func main() {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: []string{os.Args[1]}, Topic: os.Args[2]})
	limit, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for {
		record, err := reader.ReadMessage(limit)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%d:%s=%s\n", record.Offset, record.Key, record.Value)
		if string(record.Key) == "end" {
			return
		}
	}
}
