// go-sql-driver/mysql. See ../drivers.ts for the protocol.
package main

import (
	"bufio"
	"database/sql"
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/go-sql-driver/mysql"
)

func answer(query, text string) (result string, err error) {
	config, err := mysql.ParseDSN(text)
	if err != nil {
		return "", err
	}
	if query == "" {
		host, port, err := net.SplitHostPort(config.Addr)
		return strings.Join([]string{host, port, config.User, config.Passwd, config.DBName}, "\t"), err
	}
	database, err := sql.Open("mysql", text)
	if err != nil {
		return "", err
	}
	defer database.Close()
	err = database.QueryRow(query).Scan(&result)
	return result, err
}

func main() {
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		words := strings.Split(input.Text(), "\t")
		if result, err := answer(words[0], words[1]); err == nil {
			fmt.Println("ok\t" + result)
		} else {
			fmt.Printf("%q\n", err)
		}
	}
}
