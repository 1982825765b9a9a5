package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/internal/base/wake"
	"shardkv/internal/kubernetes"
	"shardkv/node/api"

	ucli "github.com/urfave/cli/v3"
)

const (
	// brokenAfter is how long a node may fail to answer before it stops without a permit.
	brokenAfter = 30 * time.Second
	// deletedAfter is how many polls in a row the API must refuse the pod's service account. If the Service is
	// gone too, all was deleted, as by kubectl delete -f, and the pods that have stopped will not return.
	deletedAfter = 60
)

var podName = regexp.MustCompile(`^([a-z0-9][a-z0-9.-]*)-([0-9]{1,9})$`)

func (c *command) nodePreStop() *ucli.Command {
	return &ucli.Command{
		Name:  "pre-stop",
		Usage: "the preStop hook of a Kubernetes pod: drain its node if the StatefulSet has shrunk, or else wait for ok-to-stop",
		Flags: []ucli.Flag{
			serviceAccountFlag(),
			&ucli.StringFlag{Name: "peer-service", Usage: "DNS `NAME` of the pods' headless Service, which shows that the cluster still exists", Sources: ucli.EnvVars("SHARDKV_PEER_SERVICE")},
		},
		Before: arity(0, 0),
		Action: c.preStop,
	}
}

func serviceAccountFlag() ucli.Flag {
	return &ucli.StringFlag{Name: "service-account", Usage: "`DIR` with the pod's token, ca.crt and namespace", Value: "/var/run/secrets/kubernetes.io/serviceaccount"}
}

// stoppingPod is the state of one run of pre-stop.
type stoppingPod struct {
	name        string
	statefulSet string
	ordinal     int
	surplus     bool // the StatefulSet has shrunk below it
	draining    bool // this command has started its drain, or found it under way
	refused     int  // polls in a row that ended in kubernetes.ErrRefused
}

// preStop has no timeout, since Kubernetes ends it with the pod's grace period.
func (c *command) preStop(ctx context.Context, cmd *ucli.Command) error {
	host, _ := os.Hostname() // An empty name is refused below.
	name := cmp.Or(os.Getenv("SHARDKV_NAME"), host)
	parts := podName.FindStringSubmatch(name)
	if parts == nil {
		return usagef("%q is no pod of a StatefulSet: set SHARDKV_NAME to STATEFULSET-ORDINAL, or use `shardkv node ok-to-stop` outside Kubernetes", clip(name))
	}
	ordinal, _ := strconv.Atoi(parts[2]) // The pattern admits only numbers.
	pod := stoppingPod{name: name, statefulSet: parts[1], ordinal: ordinal}
	log := changeLog{out: c.stderr}
	for answered := c.now(); ; {
		set, err := kubernetes.Client{Account: cmd.String("service-account")}.StatefulSet(ctx, pod.statefulSet)
		pod.refused++
		if !errors.Is(err, kubernetes.ErrRefused) {
			pod.refused = 0
		}
		doubt := ""
		switch {
		case pod.refused >= deletedAfter && !pod.draining && !mayResolve(ctx, cmd.String("peer-service")):
			return c.print(name + " may stop, since its service account is gone\n")
		case err != nil:
			doubt = fmt.Sprintf(" (the StatefulSet %s: %v)", pod.statefulSet, err)
			pod.surplus = pod.surplus && pod.draining // A doubt neither starts nor cancels a drain.
		case set.Replicas == 0:
			return c.print(name + " may stop, since all pods do\n")
		default:
			pod.surplus = set.Replicas >= kubernetes.MinPods && ordinal >= set.FirstOrdinal+set.Replicas
		}
		state, done, err := pod.step(ctx, cmd)
		switch {
		case done:
			return c.print(state + doubt + "\n")
		case err == nil:
			answered = c.now()
		case c.now().Sub(answered) >= brokenAfter || errors.As(err, new(*usageError)):
			return err
		default:
			state = err.Error()
		}
		log.say("waiting: " + state + doubt)
		if !wake.Sleep(ctx, permitPoll) {
			return fmt.Errorf("interrupted: %s", state)
		}
	}
}

// mayResolve is false if there is no name, or if DNS says that it does not exist. The API also
// refuses the tokens of a living cluster, such as after a change of its signing key.
func mayResolve(ctx context.Context, name string) bool {
	_, err := net.DefaultResolver.LookupHost(ctx, name)
	failure, failed := errors.AsType[*net.DNSError](err)
	return !failed || !failure.IsNotFound
}

// step does what the pod needs now, and says how far it is.
func (p *stoppingPod) step(ctx context.Context, cmd *ucli.Command) (state string, done bool, err error) {
	cl, err := newClient(ctx, cmd) // Its login and CA may have been replaced.
	if err != nil {
		return "", false, err
	}
	defer cl.http.CloseIdleConnections()
	if p.surplus {
		state, done, err = p.drain(ctx, cmd, cl)
	} else {
		state, done, err = p.askPermit(ctx, cl)
	}
	// A drained node ends by itself. A surplus one that is still starting has yet to be drained.
	if errors.Is(err, errNoNode) && (p.draining || !p.surplus) {
		return p.name + " may stop, since its node does not run", true, nil
	}
	return state, done, err
}

// drain starts the drain unless it is under way.
func (p *stoppingPod) drain(ctx context.Context, cmd *ucli.Command, cl *client) (state string, done bool, err error) {
	var st api.Status
	if _, err := cl.get(ctx, "/v1/status", nil, answerTimeout, &st); err != nil {
		return "", false, err
	}
	if st.Cluster.ID == "" {
		return p.name + " may stop, since it has not joined a cluster", true, nil
	}
	if slices.ContainsFunc(st.Members, func(m api.Member) bool { return m.Node == p.name && !m.Draining }) {
		obstacle, err := p.order(ctx, cl, adminapi.DrainRequest{Node: p.name})
		if obstacle != "" || err != nil {
			return obstacle, false, err
		}
	}
	p.draining = true
	return p.name + " is being drained", false, nil
}

// askPermit first takes back the drain of a pod that is wanted again.
func (p *stoppingPod) askPermit(ctx context.Context, cl *client) (state string, done bool, err error) {
	if p.draining {
		// If the cancel is refused, the drain ends after the restart, and the node then begins afresh.
		if _, err := p.order(ctx, cl, adminapi.DrainRequest{Node: p.name, Cancel: true}); err != nil {
			return "", false, err
		}
		p.draining = false
	}
	answer, err := cl.askPermit(ctx, p.name)
	switch {
	case err != nil:
		return "", false, err
	case answer.OK:
		return p.name + " may stop", true, nil
	case answer.Permanent:
		return p.name + " stops, although " + answer.Reason, true, nil
	}
	return answer.Reason, false, nil
}

// order sends a request about the drain. If the cluster does not take it, obstacle says why.
func (p *stoppingPod) order(ctx context.Context, cl *client, request adminapi.DrainRequest) (obstacle string, err error) {
	_, err = cl.do(ctx, http.MethodPost, "/v1/node/drain", nil, request, orderTimeout, new(adminapi.Drain))
	if no, refused := errors.AsType[*refusal](err); refused && no.status >= http.StatusConflict {
		return no.text, nil
	}
	return "", err
}
