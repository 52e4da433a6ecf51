package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
)

const (
	groupPath = "/v1/groups/default/"
	keysPath  = groupPath + "keys/"
	peerPath  = "/_groupcache/"
)

type item struct {
	Key    string `json:"key"`
	Found  bool   `json:"found,omitempty"`
	Stored bool   `json:"stored,omitempty"`
	Value  []byte `json:"value,omitempty"`
}

type batch struct {
	Keys    []string `json:"keys,omitempty"`
	Entries []item   `json:"entries,omitempty"`
	Results []item   `json:"results,omitempty"`
}

// A route handles a request. For a path that ends with a slash, key is the rest of the request's path.
type route func(w http.ResponseWriter, r *http.Request, key string) error

func newHandler(c *cache) http.Handler {
	mux := http.NewServeMux()
	for path, serve := range map[string]route{
		keysPath:                     c.serveKey,
		groupPath + "batch/get":      c.serveBatchGet,
		groupPath + "batch/set":      c.serveBatchSet,
		"/api":                       c.serveQuery,
		"/_geecache/default/":        c.serveKey,
		"/cache/default/":            c.serveKey,
		"/sdcs/":                     c.serveSdcs,
		"/documents":                 c.serveDocument,
		"/api/get":                   c.serveSpringGet,
		"/api/set":                   c.serveSpringSet,
		peerPath + remoteGroup + "/": c.servePeer,
		peerPath + ownedGroup + "/":  c.servePeer,
	} {
		path, serve := path, serve
		mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
			if err := serve(w, r, r.URL.Path[len(path):]); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		})
	}
	return mux
}

func setValueHeaders(w http.ResponseWriter, length int) {
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.Itoa(length))
}

func (c *cache) writeValue(w http.ResponseWriter, r *http.Request, key string) error {
	value, err := c.get(r.Context(), key)
	if err != nil {
		return err
	}
	setValueHeaders(w, value.Len())
	_, err = value.WriteTo(w)
	return err
}

func writeJSON(w http.ResponseWriter, value any) error {
	w.Header().Set("Content-Type", "application/json")
	return json.NewEncoder(w).Encode(value)
}

func (c *cache) servePeer(w http.ResponseWriter, r *http.Request, key string) error {
	r.URL.Path = peerPath + ownedGroup + "/" + key
	c.pool.ServeHTTP(w, r)
	return nil
}

func (c *cache) serveKey(w http.ResponseWriter, r *http.Request, key string) error {
	if r.Method != http.MethodPut {
		return c.writeValue(w, r, key)
	}
	value, err := readBody(r.Body, r.ContentLength)
	if err != nil {
		return err
	}
	if err := c.set(key, value); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (c *cache) serveQuery(w http.ResponseWriter, r *http.Request, _ string) error {
	return c.writeValue(w, r, r.URL.Query().Get("key"))
}

func (c *cache) serveBatchGet(w http.ResponseWriter, r *http.Request, _ string) error {
	var request batch
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		return err
	}
	results := make([]item, len(request.Keys))
	for i, key := range request.Keys {
		value, err := c.get(r.Context(), key)
		results[i] = item{Key: key, Found: err == nil, Value: value.ByteSlice()}
	}
	return writeJSON(w, batch{Results: results})
}

func (c *cache) serveBatchSet(w http.ResponseWriter, r *http.Request, _ string) error {
	var request batch
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		return err
	}
	results := make([]item, len(request.Entries))
	for i, entry := range request.Entries {
		results[i] = item{Key: entry.Key, Stored: c.set(entry.Key, entry.Value) == nil}
	}
	return writeJSON(w, batch{Results: results})
}

func (c *cache) serveSdcs(w http.ResponseWriter, r *http.Request, key string) error {
	switch r.Method {
	case http.MethodPost:
		var entries map[string]json.RawMessage
		if err := json.NewDecoder(r.Body).Decode(&entries); err != nil {
			return err
		}
		for key, value := range entries {
			if err := c.set(key, value); err != nil {
				return err
			}
		}
		return nil
	case http.MethodDelete:
		_, err := fmt.Fprint(w, c.remove(key))
		return err
	default:
		value, err := c.get(r.Context(), key)
		if err != nil {
			return err
		}
		return writeJSON(w, map[string]string{key: value.String()})
	}
}

func (c *cache) serveDocument(w http.ResponseWriter, r *http.Request, _ string) error {
	if r.Method != http.MethodPost {
		return c.writeValueAsLine(w, r, "")
	}
	value, err := readBody(r.Body, r.ContentLength)
	if err != nil {
		return err
	}
	var document struct{ Key string }
	if err := json.Unmarshal(value, &document); err != nil {
		return err
	}
	if err := c.set(document.Key, value); err != nil {
		return err
	}
	setValueHeaders(w, len(value)+1)
	_, err = fmt.Fprintf(w, "%s\n", value)
	return err
}

func (c *cache) serveSpringGet(w http.ResponseWriter, r *http.Request, _ string) error {
	return c.writeValueAsLine(w, r, "value=")
}

func (c *cache) writeValueAsLine(w http.ResponseWriter, r *http.Request, prefix string) error {
	value, err := c.get(r.Context(), r.URL.Query().Get("key"))
	if err != nil {
		return err
	}
	setValueHeaders(w, len(prefix)+value.Len()+1)
	_, err = fmt.Fprintf(w, "%s%s\n", prefix, value)
	return err
}

// serveSpringSet validates the expiration, but does not apply it, because groupcache has none.
func (c *cache) serveSpringSet(w http.ResponseWriter, r *http.Request, _ string) error {
	if _, err := strconv.Atoi(r.FormValue("expire")); err != nil {
		return err
	}
	if err := c.set(r.FormValue("key"), []byte(r.FormValue("value"))); err != nil {
		return err
	}
	setValueHeaders(w, len("done\n"))
	_, err := fmt.Fprintln(w, "done")
	return err
}
