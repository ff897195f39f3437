// Judges chains of certificates as crypto/tls does. The input is that of judge.c. For each chain, the output has "ok" or the error.
package main

import (
	"bufio"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"log"
	"os"
	"strings"
)

func read(path string) []byte {
	text, err := os.ReadFile(path)
	if err != nil {
		log.Fatal(err)
	}
	return text
}

func judge(text []byte, options x509.VerifyOptions) error {
	var own *x509.Certificate
	options.Intermediates = x509.NewCertPool()
	for block, rest := pem.Decode(text); block.Type == "CERTIFICATE"; block, rest = pem.Decode(rest) {
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return err
		}
		if own == nil {
			own = certificate
		} else {
			options.Intermediates.AddCert(certificate)
		}
	}
	_, err := own.Verify(options)
	return err
}

func main() {
	usages := map[string]x509.ExtKeyUsage{"client": x509.ExtKeyUsageClientAuth, "server": x509.ExtKeyUsageServerAuth}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		options := x509.VerifyOptions{Roots: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{usages[words[0]]}}
		options.Roots.AppendCertsFromPEM(read(words[1]))
		for _, path := range words[2:] {
			if err := judge(read(path), options); err != nil {
				fmt.Printf("%q\n", err.Error())
			} else {
				fmt.Println("ok")
			}
		}
	}
}
