using System.Linq.Expressions;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Metadata;

namespace OrleansPbft.Projections;

/// <summary>
/// Makes LINQ compare a row's <see cref="DateTimeOffset"/> by the instant that <see cref="SqliteColumns"/> computes.
/// The exact text differs for equal instants.
/// </summary>
internal sealed class InstantComparisons : IQueryExpressionInterceptor
{
    public static InstantComparisons Instance { get; } = new();

    public Expression QueryCompilationStarting(Expression queryExpression, QueryExpressionEventData eventData) =>
        new Rewriter(eventData.Context!.Model).Visit(queryExpression);

    private sealed class Rewriter(IModel model) : ExpressionVisitor
    {
        protected override Expression VisitBinary(BinaryExpression node)
        {
            if (node.Type != typeof(bool) || node.Method?.DeclaringType != typeof(DateTimeOffset))
                return base.VisitBinary(node);
            var (left, right) = (FindInstant(node.Left), FindInstant(node.Right));
            return left is null && right is null
                ? base.VisitBinary(node)
                : Expression.MakeBinary(node.NodeType, left ?? Lift(node.Left), right ?? Lift(node.Right));
        }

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
