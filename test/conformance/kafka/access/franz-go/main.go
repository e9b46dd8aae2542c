// franz-go at a secured listener; see ../attempts.ts.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

type attempt struct{ Server, Mechanism, Username, Password, Token, Ca, Cert, Key, Topic string }

func run(a attempt) (string, error) {
	pem, err := os.ReadFile(a.Ca)
	if err != nil {
		return "", err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(pem)
	options := []kgo.Opt{
		kgo.SeedBrokers(a.Server), kgo.DialTLSConfig(config), kgo.DefaultProduceTopic(a.Topic),
		kgo.ConsumerGroup(a.Topic), kgo.ConsumeTopics(a.Topic), kgo.RecordRetries(1),
	}
	user := scram.Auth{User: a.Username, Pass: a.Password}
	switch a.Mechanism {
	case "SCRAM-SHA-256":
		options = append(options, kgo.SASL(user.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		options = append(options, kgo.SASL(user.AsSha512Mechanism()))
	case "PLAIN":
		options = append(options, kgo.SASL(plain.Auth{User: a.Username, Pass: a.Password}.AsMechanism()))
	case "OAUTHBEARER":
		options = append(options, kgo.SASL(oauth.Auth{Token: a.Token}.AsMechanism()))
	default:
		pair, err := tls.LoadX509KeyPair(a.Cert, a.Key)
		if err != nil {
			return "", err
		}
		config.Certificates = []tls.Certificate{pair}
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return "", err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if err := client.Ping(ctx); err != nil {
		return "", err
	}
	if err := client.ProduceSync(ctx, kgo.StringRecord(a.Topic)).FirstErr(); err != nil {
		return "", err
	}
	fetches := client.PollRecords(ctx, 1)
	if err := fetches.Err(); err != nil {
		return "", err
	}
	return string(fetches.Records()[0].Value), nil
}

func main() {
	var attempts []attempt
	if err := json.Unmarshal([]byte(os.Args[1]), &attempts); err != nil {
		panic(err)
	}
	for _, a := range attempts {
		value, err := run(a)
		if err != nil {
			value = err.Error()
		}
		line, _ := json.Marshal(map[string]string{"outcome": value})
		fmt.Println(string(line))
	}
}
