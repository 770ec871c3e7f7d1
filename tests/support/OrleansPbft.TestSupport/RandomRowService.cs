using OrleansPbft.Core;

namespace OrleansPbft.Tests;

/// <summary>A service that adds a row for each operation, with the operation as its key and a drawn value.</summary>
/// <param name="draw">Gives the value, which is also the result. </param>
internal sealed class RandomRowService(Func<byte[]> draw) : FakeEndorsedService("RandomRowService/1")
{
    /// <summary>The most rows that this build can read.</summary>
    public int MaxRows { get; init; } = int.MaxValue;

    public override IReadOnlyList<string> FindLosses(StateTable saved) =>
        saved.Count > MaxRows ? [$"{Name} has too many rows."] : [];

    protected override byte[] Run(StateTable table, ReadOnlySpan<byte> operation, in OperationContext context)
    {
        if (table.Get(operation) is null)
            table.Set(operation, draw());
        return Query(table, operation);
    }

    protected override byte[] Query(StateTable table, ReadOnlySpan<byte> operation) =>
        table.Get(operation)?.Value.ToArray() ?? [];
}
