using System.Linq.Expressions;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Query;

namespace OrleansPbft.Projections;

/// <summary>
/// Makes LINQ compare a row's <see cref="DateTimeOffset"/> by the instant that <see cref="SqliteColumns"/> computes.
/// The exact text differs for equal instants.
/// </summary>
/// <remarks>The two forms never match, so a comparison changes only if both of its sides can.</remarks>
internal sealed class InstantComparisons : IQueryExpressionInterceptor
{
    public static InstantComparisons Instance { get; } = new();

    public Expression QueryCompilationStarting(Expression queryExpression, QueryExpressionEventData eventData) =>
        new Rewriter(eventData.Context!.Model).Visit(queryExpression);

    private sealed class Rewriter(IModel model) : ExpressionVisitor
    {
        private readonly HashSet<Expression> _elements = []; // of the caller's lists, as in times.Any(time => ...)

        protected override Expression VisitBinary(BinaryExpression node)
        {
            if (node.Type != typeof(bool) || node.Method?.DeclaringType != typeof(DateTimeOffset))
                return base.VisitBinary(node);
            var (left, right) = (FindInstant(node.Left), FindInstant(node.Right));
            return
                (left is not null || IsGiven(node.Left))
                && (right is not null || IsGiven(node.Right))
                && (left ?? right) is not null
                ? Expression.MakeBinary(node.NodeType, left ?? Lift(node.Left), right ?? Lift(node.Right))
                : base.VisitBinary(node);
        }

        protected override Expression VisitMethodCall(MethodCallExpression node)
        {
            var isLinq =
                node.Method.DeclaringType == typeof(Queryable) || node.Method.DeclaringType == typeof(Enumerable);
            if (isLinq && node.Arguments is [var list, LambdaExpression test] && IsGiven(list))
                _elements.Add(test.Parameters[0]);
            var call = (MethodCallExpression)base.VisitMethodCall(node);
            var arguments = call.Arguments.ToArray();
            if (call.Method.Name == nameof(Enumerable.Contains) && arguments.Length == (isLinq ? 2 : 1))
            {
                var source = call.Object ?? arguments[0];
                if (IsGiven(source))
                    arguments[^1] = Replace(arguments[^1]) ?? arguments[^1];
                else if (
                    isLinq
                    && source
                        is MethodCallExpression
                        {
                            Method.Name: nameof(Queryable.Select),
                            Arguments: [var rows, var selector]
                        } query
                    && LambdaOf(selector) is { } selected
                    && Replace(selected.Body) is { } element
                    && Replace(arguments[1]) is { } item
                )
                    arguments = [query.Update(null, [rows, WithBody(selected, element)]), item];
            }
            else if (
                isLinq
                && call.Method.Name.EndsWith(nameof(Queryable.Join), StringComparison.Ordinal)
                && arguments.Length > 3
                && LambdaOf(arguments[2]) is { } outer
                && LambdaOf(arguments[3]) is { } inner
            )
            {
                var (left, right) = ReplaceKeys(outer.Body, inner.Body);
                (arguments[2], arguments[3]) = (WithBody(outer, left), WithBody(inner, right));
            }

            return call.Update(call.Object, arguments);
        }

        /// <summary>True for values of the caller, which take the form of the column that they are compared with.</summary>
        private bool IsGiven(Expression operand) =>
            operand switch
            {
                UnaryExpression cast => IsGiven(cast.Operand),
                NewArrayExpression array => array.Expressions.All(IsGiven),
                MethodCallExpression { Arguments: [var value] } hint when hint.Method.DeclaringType == typeof(EF) =>
                    IsGiven(value),
                _ => operand is ConstantExpression or QueryParameterExpression || _elements.Contains(operand),
            };

        private static LambdaExpression? LambdaOf(Expression argument) =>
            (argument is UnaryExpression quote ? quote.Operand : argument) as LambdaExpression;

        private static LambdaExpression WithBody(LambdaExpression lambda, Expression body) =>
            Expression.Lambda(lambda.Type, body, lambda.Parameters);

        private (Expression Left, Expression Right) ReplaceKeys(Expression left, Expression right)
        {
            if (left is NewExpression outer && right is NewExpression inner && outer.Constructor == inner.Constructor)
            {
                var parts = outer.Arguments.Zip(inner.Arguments, ReplaceKeys).ToList();
                return (
                    outer.Update(parts.Select(static part => part.Left)),
                    inner.Update(parts.Select(static part => part.Right))
                );
            }

            if (Replace(left) is { } first && Replace(right) is { } second)
                return (first, second);
            return (left, right);
        }

        /// <summary>Returns the instant of a row's time, with the operand's type; null for any other operand.</summary>
        private UnaryExpression? Replace(Expression operand) =>
            (Nullable.GetUnderlyingType(operand.Type) ?? operand.Type) == typeof(DateTimeOffset)
            && FindInstant(operand) is { } instant
                ? Expression.Convert(instant, operand.Type)
                : null;

        private UnaryExpression Lift(Expression other) => Expression.Convert(Visit(other), typeof(DateTimeOffset?));

        private Expression? FindInstant(Expression operand) =>
            operand switch
            {
                UnaryExpression { NodeType: ExpressionType.Convert } cast => FindInstant(cast.Operand),
                MemberExpression { Expression: { } owner } when owner.Type == typeof(DateTimeOffset?) => FindInstant(
                    owner
                ),
                MemberExpression { Expression: { } row, Member.Name: var name }
                    when model.FindEntityType(row.Type)?.FindProperty(name + SqliteColumns.ByValue) is { } instant =>
                    Expression.Call(
                        typeof(EF),
                        nameof(EF.Property),
                        [instant.ClrType],
                        row,
                        Expression.Constant(instant.Name)
                    ),
                _ => null,
            };
    }
}
