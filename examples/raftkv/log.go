// Where a member keeps its Raft log.
package main

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/hashicorp/raft"
	bolt "github.com/hashicorp/raft-boltdb/v2"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
)

type logStore interface {
	raft.LogStore
	raft.StableStore
}

// A write-ahead log flushes once for each append, and Bolt twice. A folder that already has a Bolt file keeps it.
// Windows needs Bolt too, because raft-wal flushes its folder, which Windows refuses.
func openLog(dir string) (logStore, error) {
	path := filepath.Join(dir, "raft.db")
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) || runtime.GOOS == "windows" {
		return bolt.NewBoltStore(path)
	}
	if err := finishRotation(dir); err != nil {
		return nil, err
	}
	return wal.Open(dir, wal.WithSegmentSize(8<<20))
}

// raft-wal first seals a full file, and then lists the next. After a kill in between, it would refuse every append.
func finishRotation(dir string) error {
	var meta metadb.BoltMetaDB
	defer meta.Close()
	state, err := meta.Load(dir)
	if err != nil || len(state.Segments) == 0 {
		return err
	}
	tail := &state.Segments[len(state.Segments)-1]
	file, err := segment.NewFiler(dir, fs.New()).RecoverTail(*tail)
	if err != nil {
		return nil // wal.Open creates a missing file, and reports other errors.
	}
	defer file.Close()
	isSealed, indexStart, err := file.Sealed()
	last := file.LastIndex()
	if !isSealed || last == 0 {
		return err
	}
	next := *tail
	next.ID, next.BaseIndex, next.MinIndex = state.NextSegmentID, last+1, last+1
	tail.SealTime, tail.MaxIndex, tail.IndexStart = time.Now(), last, indexStart
	state.Segments, state.NextSegmentID = append(state.Segments, next), next.ID+1
	return meta.CommitState(state)
}

// A follower first stores its leader's snapshot, and then clears its log. After a kill in between, the next entry would
// leave a gap, which raft-wal refuses.
func dropOutdatedLog(logs raft.LogStore, snapshots raft.SnapshotStore) error {
	stored, last := must(snapshots.List()), must(logs.LastIndex())
	if len(stored) == 0 || last == 0 || last >= stored[0].Index {
		return nil
	}
	return logs.DeleteRange(must(logs.FirstIndex()), last)
}
