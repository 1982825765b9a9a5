package sandbox

import (
	"slices"
	"strconv"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// maxOperands of one concatenation; each takes a register.
const maxOperands = 32

// rewriter inserts the hooks into a syntax tree, and avoids the forms that gopher-lua miscompiles.
type rewriter struct {
	depth   int
	words   map[string]bool // names and literals
	lookups int
}

func at[T ast.PositionHolder](where ast.PositionHolder, node T) T {
	node.SetLine(where.Line())
	node.SetLastLine(max(where.Line(), where.LastLine()))
	return node
}

func hookCall(where ast.PositionHolder, name string, args ...ast.Expr) *ast.FuncCallExpr {
	return at(where, &ast.FuncCallExpr{Func: at(where, &ast.IdentExpr{Value: name}), Args: args, AdjustRet: true})
}

func hookStmt(where ast.PositionHolder, name string, args ...ast.Expr) ast.Stmt {
	return at(where, &ast.FuncCallStmt{Expr: hookCall(where, name, args...)})
}

// multiple says whether an expression may yield any number of values.
func multiple(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.FuncCallExpr:
		return !e.AdjustRet
	case *ast.Comma3Expr:
		return !e.AdjustRet
	}
	return false
}

// single puts an expression in parentheses.
func single(e ast.Expr) ast.Expr {
	switch e := e.(type) {
	case *ast.FuncCallExpr:
		e.AdjustRet = true
	case *ast.Comma3Expr:
		e.AdjustRet = true
	}
	return e
}

func (r *rewriter) descend() {
	if r.depth++; r.depth > maxSyntaxDepth {
		panic("chunk has too many syntax levels")
	}
}

func (r *rewriter) ascend() { r.depth-- }

func (r *rewriter) word(text string) {
	r.words[text] = true
	if r.lookups += len(r.words); r.lookups > maxLookups {
		panic("chunk has too many constants; pass data as arguments")
	}
}

func (r *rewriter) number(where ast.PositionHolder, n int) ast.Expr {
	return r.expr(at(where, &ast.NumberExpr{Value: strconv.Itoa(n)}))
}

func (r *rewriter) block(stmts []ast.Stmt) (out []ast.Stmt) {
	r.descend()
	defer r.ascend()
	for _, s := range stmts {
		if local, ok := s.(*ast.LocalAssignStmt); ok && len(local.Exprs) == 1 {
			if fn, ok := local.Exprs[0].(*ast.FunctionExpr); ok { // wrapped in a hook, it could not call itself
				fn.Stmts = r.block(fn.Stmts)
				out = append(out, hookStmt(s, hookClosure), s)
				continue
			}
		}
		out = append(out, r.stmt(s))
	}
	return out
}

func (r *rewriter) stmt(stmt ast.Stmt) ast.Stmt {
	switch s := stmt.(type) {
	case *ast.AssignStmt:
		return r.assignment(s)
	case *ast.FuncDefStmt:
		return r.definition(s)
	case *ast.LocalAssignStmt:
		r.exprs(s.Exprs)
	case *ast.ReturnStmt:
		r.exprs(s.Exprs)
	case *ast.FuncCallStmt:
		s.Expr = r.expr(s.Expr)
	case *ast.DoBlockStmt:
		s.Stmts = r.block(s.Stmts)
	case *ast.WhileStmt:
		s.Condition, s.Stmts = r.expr(s.Condition), r.block(s.Stmts)
	case *ast.RepeatStmt:
		s.Condition, s.Stmts = r.expr(s.Condition), r.block(s.Stmts)
	case *ast.IfStmt:
		s.Condition, s.Then, s.Else = r.expr(s.Condition), r.block(s.Then), r.block(s.Else)
	case *ast.NumberForStmt:
		s.Init, s.Limit, s.Step, s.Stmts = r.bound(s.Init), r.bound(s.Limit), r.bound(s.Step), r.block(s.Stmts)
	case *ast.GenericForStmt:
		r.exprs(s.Exprs)
		if s.Stmts = r.block(s.Stmts); len(s.Exprs) > 1 || !multiple(s.Exprs[0]) {
			values := hookCall(s, hookValues, s.Exprs...) // gopher-lua would leave the control variable unset
			values.AdjustRet, s.Exprs = false, []ast.Expr{values}
		}
	case *ast.GotoStmt, *ast.LabelStmt:
		panic("Lua 5.1 has no goto")
	}
	return stmt
}

// bound lets a for loop take numeric strings.
func (r *rewriter) bound(e ast.Expr) ast.Expr {
	if _, literal := e.(*ast.NumberExpr); literal || e == nil {
		return r.expr(e)
	}
	return hookCall(e, hookNumber, r.expr(e))
}

func (r *rewriter) definition(s *ast.FuncDefStmt) ast.Stmt {
	target := s.Name.Func
	if target == nil {
		target = at(s, &ast.AttrGetExpr{Object: s.Name.Receiver, Key: at(s, &ast.StringExpr{Value: s.Name.Method})})
		s.Func.ParList.Names = slices.Insert(s.Func.ParList.Names, 0, "self")
	}
	return assign(s, r.expr(target), r.expr(s.Func))
}

func assign(where ast.Stmt, target, value ast.Expr) ast.Stmt {
	if field, ok := target.(*ast.AttrGetExpr); ok {
		return hookStmt(where, hookStore, field.Object, field.Key, single(value))
	}
	return at(where, &ast.AssignStmt{Lhs: []ast.Expr{target}, Rhs: []ast.Expr{value}})
}

// assignment evaluates all operands of a multiple assignment into locals first.
func (r *rewriter) assignment(s *ast.AssignStmt) ast.Stmt {
	r.exprs(s.Lhs)
	r.exprs(s.Rhs)
	if len(s.Lhs) == 1 && len(s.Rhs) == 1 {
		return assign(s, s.Lhs[0], s.Rhs[0])
	}
	locals := at(s, &ast.LocalAssignStmt{})
	declare := func() ast.Expr {
		name := "(operand " + strconv.Itoa(len(locals.Names)) + ")"
		locals.Names = append(locals.Names, name)
		return at(s, &ast.IdentExpr{Value: name})
	}
	for _, target := range s.Lhs {
		if field, ok := target.(*ast.AttrGetExpr); ok {
			locals.Exprs = append(locals.Exprs, field.Object, field.Key)
			field.Object, field.Key = declare(), declare()
		}
	}
	locals.Exprs = append(locals.Exprs, s.Rhs...)
	stmts := []ast.Stmt{locals}
	for _, target := range s.Lhs {
		stmts = append(stmts, assign(s, target, declare()))
	}
	slices.Reverse(stmts[1:]) // Lua assigns from the right
	return at(s, &ast.DoBlockStmt{Stmts: stmts})
}

func (r *rewriter) exprs(list []ast.Expr) {
	for i, e := range list {
		list[i] = r.expr(e)
	}
}

func (r *rewriter) expr(expr ast.Expr) ast.Expr {
	r.descend()
	defer r.ascend()
	switch e := expr.(type) {
	case *ast.NumberExpr:
		r.word(e.Value)
	case *ast.StringExpr:
		r.word(e.Value)
	case *ast.IdentExpr:
		r.word(e.Value)
	case *ast.AttrGetExpr:
		e.Object, e.Key = r.expr(e.Object), r.expr(e.Key)
	case *ast.FuncCallExpr:
		e.Func, e.Receiver = r.expr(e.Func), r.expr(e.Receiver)
		r.word(e.Method)
		r.exprs(e.Args)
	case *ast.LogicalOpExpr:
		e.Lhs, e.Rhs = r.expr(e.Lhs), r.expr(e.Rhs)
	case *ast.RelationalOpExpr:
		e.Lhs, e.Rhs = r.expr(e.Lhs), r.expr(e.Rhs)
	case *ast.ArithmeticOpExpr:
		e.Lhs, e.Rhs = r.expr(e.Lhs), r.expr(e.Rhs)
	case *ast.UnaryMinusOpExpr:
		e.Expr = r.expr(e.Expr)
	case *ast.UnaryNotOpExpr:
		e.Expr = r.expr(e.Expr)
	case *ast.UnaryLenOpExpr:
		e.Expr = r.expr(e.Expr)
	case *ast.FunctionExpr:
		e.Stmts = r.block(e.Stmts)
		return hookCall(e, hookClosure, e)
	case *ast.StringConcatOpExpr:
		return r.concatenation(e)
	case *ast.TableExpr:
		return r.constructor(e)
	}
	return expr
}

func (r *rewriter) concatenation(e *ast.StringConcatOpExpr) ast.Expr {
	operands, rest := []ast.Expr{r.expr(e.Lhs)}, e.Rhs
	for len(operands) < maxOperands {
		next, ok := rest.(*ast.StringConcatOpExpr)
		if !ok {
			break
		}
		operands, rest = append(operands, r.expr(next.Lhs)), next.Rhs
	}
	return hookCall(e, hookConcat, append(operands, single(r.expr(rest)))...)
}

// constructor gives the items of a long constructor explicit keys, since gopher-lua
// misplaces what follows a full batch of them. Trailing multiple values go to the hook.
func (r *rewriter) constructor(e *ast.TableExpr) ast.Expr {
	var tail []ast.Expr
	if last := len(e.Fields) - 1; last >= 0 && e.Fields[last].Key == nil && multiple(e.Fields[last].Value) {
		tail, e.Fields = []ast.Expr{r.expr(e.Fields[last].Value)}, e.Fields[:last]
	}
	items := 0
	for _, f := range e.Fields {
		f.Key, f.Value = r.expr(f.Key), single(r.expr(f.Value))
		switch f.Key.(type) {
		case nil:
			if items++; len(e.Fields) >= lua.FieldsPerFlush {
				f.Key = r.number(e, items)
			}
		case *ast.StringExpr:
		default:
			f.Key = hookCall(e, hookKey, f.Key)
		}
	}
	return hookCall(e, hookTable, append([]ast.Expr{e, r.number(e, items), r.number(e, len(e.Fields)-items)}, tail...)...)
}
