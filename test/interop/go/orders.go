// The same dialogue as that of Order.java: a timeout is answered with the XID, and the next line with what the caller saw.
package main

import (
	"context"
	"fmt"
	"time"

	"github.com/seata/seata-go/pkg/tm"
)

func orders() {
	// A begin is lost if it overtakes the registration of the connection. This waits for one.
	proxy("orders", &callLog{})
	for {
		var timeout, ignored int
		if _, err := fmt.Scan(&timeout, &ignored); err != nil {
			return
		}
		config := &tm.GtxConfig{Name: "order", Timeout: time.Duration(timeout) * time.Millisecond}
		err := tm.WithGlobalTx(context.Background(), config, func(ctx context.Context) error {
			fmt.Println("done", tm.GetXID(ctx))
			_, _ = fmt.Scan(&ignored)
			return nil
		})
		if err == nil {
			fmt.Println("done success")
		} else {
			fmt.Println("done error")
		}
	}
}
