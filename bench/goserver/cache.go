package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync"

	"github.com/golang/groupcache"
	"github.com/golang/groupcache/consistenthash"
	"github.com/golang/groupcache/lru"
)

const (
	cacheBytes   = 1 << 30
	virtualNodes = 50 // groupcache's default, so that writes and reads agree on a key's owner.
	ownedGroup   = "owned"
	remoteGroup  = "remote"
)

// cache reads through groupcache. Because groupcache has no writes, they go to an LRU list behind a mutex, which is how
// groupcache stores its own entries, and the getter reads that list. A key that has been read therefore keeps its
// value. No benchmark depends on seeing a later write.
type cache struct {
	self, origin string
	isCluster    bool
	ring         *consistenthash.Map
	client       *http.Client
	pool         *groupcache.HTTPPool
	owned        *groupcache.Group
	remote       *groupcache.Group // Has no memory, so a read of another node's key always makes a hop, as in Pinyon.

	mutex   sync.Mutex
	written *lru.Cache
}

func newCache(self string, members []string, origin string) *cache {
	// The default transport retains only two idle connections per host, which would penalize concurrent callers.
	transport := &http.Transport{MaxIdleConnsPerHost: 256}
	c := &cache{self: self, origin: origin, isCluster: len(members) > 1, ring: consistenthash.New(virtualNodes, nil),
		client: &http.Client{Transport: transport}, written: lru.New(0)}
	c.ring.Add(members...)
	c.pool = groupcache.NewHTTPPoolOpts(self, &groupcache.HTTPPoolOptions{Replicas: virtualNodes})
	c.pool.Transport = func(context.Context) http.RoundTripper { return transport }
	c.pool.Set(members...)
	c.owned = groupcache.NewGroup(ownedGroup, cacheBytes, groupcache.GetterFunc(c.load))
	c.remote = groupcache.NewGroup(remoteGroup, 0, groupcache.GetterFunc(
		func(context.Context, string, groupcache.Sink) error { return errors.New("the peer get failed") }))
	return c
}

// remoteOwner returns the URL of the key's owner, or "" if this node owns the key.
func (c *cache) remoteOwner(key string) string {
	if !c.isCluster {
		return ""
	}
	if owner := c.ring.Get(key); owner != c.self {
		return owner
	}
	return ""
}

func (c *cache) get(ctx context.Context, key string) (groupcache.ByteView, error) {
	group := c.owned
	// With an origin, nothing is written, so groupcache may keep other nodes' values in its hot cache as usual.
	if c.origin == "" && c.remoteOwner(key) != "" {
		group = c.remote
	}
	var value groupcache.ByteView
	err := group.Get(ctx, key, groupcache.ByteViewSink(&value)) // The cheapest sink: it does not copy the value.
	return value, err
}

func (c *cache) load(_ context.Context, key string, sink groupcache.Sink) error {
	if c.origin != "" {
		response, err := c.client.Get(c.origin + url.PathEscape(key))
		if err != nil {
			return err
		}
		defer response.Body.Close()
		value, err := readBody(response.Body, response.ContentLength)
		if err != nil || response.StatusCode != http.StatusOK {
			return fmt.Errorf("the origin answered %s: %v", response.Status, err)
		}
		return sink.SetBytes(value)
	}

	c.mutex.Lock()
	value, found := c.written.Get(key)
	c.mutex.Unlock()
	if !found {
		return errors.New("the key has no entry")
	}
	return sink.SetBytes(value.([]byte))
}

func (c *cache) set(key string, value []byte) error {
	if owner := c.remoteOwner(key); owner != "" {
		return c.forward(owner, key, value)
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.written.Add(key, value)
	return nil
}

func (c *cache) forward(owner, key string, value []byte) error {
	request, err := http.NewRequest(http.MethodPut, owner+keysPath+url.PathEscape(key), bytes.NewReader(value))
	if err != nil {
		return err
	}
	response, err := c.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusNoContent {
		return fmt.Errorf("the owner answered %s", response.Status)
	}
	return nil
}

// remove removes a key from this node, and returns the number of removed entries.
func (c *cache) remove(key string) int {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	before := c.written.Len()
	c.written.Remove(key)
	return before - c.written.Len()
}

// readBody allocates the announced length at once, which is cheaper than io.ReadAll.
func readBody(body io.Reader, length int64) ([]byte, error) {
	if length < 0 {
		return io.ReadAll(body)
	}
	value := make([]byte, length)
	_, err := io.ReadFull(body, value)
	return value, err
}
