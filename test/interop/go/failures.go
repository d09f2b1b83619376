// Confirms and cancels that fail. seata-go sends no answer then, so the coordinator has to call again after its timeout.
package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/seata/seata-go/pkg/protocol/message"
	"github.com/seata/seata-go/pkg/rm/tcc"
	"github.com/seata/seata-go/pkg/tm"
)

// With the pauses that a slow Java RM gets, so many failures would take a minute.
const failedCalls = 4

// An action whose phase two depends on the number of the call, from 1.
type scripted struct {
	name     string
	calls    int32
	phaseTwo func(call int32) error
}

func (a *scripted) Prepare(context.Context, interface{}) (bool, error) { return true, nil }

func (a *scripted) Commit(context.Context, *tm.BusinessActionContext) (bool, error) {
	err := a.phaseTwo(atomic.AddInt32(&a.calls, 1))
	return err == nil, err
}

func (a *scripted) Rollback(ctx context.Context, c *tm.BusinessActionContext) (bool, error) {
	return a.Commit(ctx, c)
}

func (a *scripted) GetActionName() string { return "interop-go-" + a.name }

func failures(c *checks) {
	failure := errors.New("not now")
	atLast := func(call int32) error {
		if call <= failedCalls {
			return failure
		}
		return nil
	}
	// Only the first call succeeds, and not before the second one has failed.
	calledAgain := make(chan struct{})
	late := func(call int32) error {
		if call == 1 {
			<-calledAgain
			return nil
		}
		if call == 2 {
			close(calledAgain)
		}
		return failure
	}
	var group sync.WaitGroup
	for _, one := range []struct {
		what   string
		action *scripted
		result error
	}{
		{"a confirm that fails is repeated", &scripted{name: "confirm", phaseTwo: atLast}, nil},
		{"a cancel that fails is repeated", &scripted{name: "cancel", phaseTwo: atLast}, failure},
		{"a late answer counts", &scripted{name: "late", phaseTwo: late}, nil},
	} {
		one := one
		action, err := tcc.NewTCCServiceProxy(one.action)
		if err != nil {
			panic(err)
		}
		group.Add(1)
		go func() {
			defer group.Done()
			xid := ""
			_ = tm.WithGlobalTx(context.Background(), &tm.GtxConfig{Name: "interop-go", Timeout: time.Minute}, func(ctx context.Context) error {
				xid = tm.GetXID(ctx)
				if _, err := action.Prepare(ctx, order{}); err != nil {
					panic(err)
				}
				return one.result
			})
			status := func() string { return fmt.Sprint(statusOf(xid)) }
			ended := message.GlobalStatusFinished
			if one.result == nil {
				ended = message.GlobalStatusCommitted
			}
			c.eventually("tcc: "+one.what, status, fmt.Sprint(ended))
			c.equal("tcc: it was called again", atomic.LoadInt32(&one.action.calls) > 1, true)
		}()
	}
	group.Wait()
}
