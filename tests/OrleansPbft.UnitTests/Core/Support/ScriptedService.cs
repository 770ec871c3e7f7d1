using System.Buffers.Binary;
using OrleansPbft.Simulator;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>The smallest service whose calls need endorsements. Each call returns a hash of all calls so far.</summary>
/// <param name="noise">Enters the hash, so that replicas can differ.</param>
internal sealed class ScriptedService(long noise = 0) : FakeEndorsedService("Scripted/1")
{
    private static ReadOnlySpan<byte> Key => "hash"u8;

    protected override byte[] Run(StateTable table, ReadOnlySpan<byte> operation, in OperationContext context)
    {
        var after = Counter.Add(
            unchecked((((HashIn(table) * 31) + BinaryPrimitives.ReadInt64LittleEndian(operation)) * 31) + noise)
        );
        table.Set(Key, after);
        table.SetHeader(after);
        return after;
    }

    protected override byte[] Query(StateTable table, ReadOnlySpan<byte> operation) => Counter.Add(HashIn(table));

    private static long HashIn(StateTable table) =>
        table.Get(Key) is { } row && Counter.TryRead(row.Value.Span, out var hash) ? hash : 0;
}
