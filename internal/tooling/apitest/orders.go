package apitest

import (
	"context"
	"errors"

	"shardkv/internal/adminapi"
	"shardkv/node/api"
)

// noOrders refuses the operator's orders, since the cluster has no planner.
type noOrders struct{}

func (noOrders) CancelMoves(context.Context) (api.Changed, error) {
	return api.Changed{}, errors.ErrUnsupported
}

func (noOrders) Drain(context.Context, adminapi.DrainRequest) (adminapi.Drain, error) {
	return adminapi.Drain{}, errors.ErrUnsupported
}

func (noOrders) OKToStop(context.Context, string) (adminapi.Stop, error) {
	return adminapi.Stop{}, errors.ErrUnsupported
}

func (noOrders) Rebalance(context.Context, bool) error { return errors.ErrUnsupported }
func (noOrders) RemoveNode(context.Context, string) ([]api.Left, error) {
	return nil, errors.ErrUnsupported
}
