using System.Text.Json;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.Attacks;

/// <summary>An attack for each command of the ledger.</summary>
internal static class LedgerAttacks
{
    public static OperationAttack[] All { get; } =
    [
        Of("range", "has no arguments", static _ => new ReadLedgerRange()).AsRead(),
        Of("tiles", "single bytes of scattered tiles", static index => new ReadTiles(
                Level: null,
                index * LedgerLeaf.Bytes,
                Length: 1
            ))
            .AsRead(),
        Of("entry", "scattered entries", static index => new ReadEntry(index, Offset: int.MaxValue)).AsRead(),
        Of("history", "a name that never occurs", static index => new ReadHistory(
                "absent",
                index,
                ReadHistory.MaxLimit
            ))
            .AsRead(),
        Of("find", "scattered calls", static index => new FindEntry(index, Operation: 0)).AsRead(),
        Of("sign", "scattered entries", static index => new SignCheckpoint(index)).AsRead(),
        new($"{ILedger.ServiceName}/erase", "scattered entries", PrepareErasureAsync),
    ];

    /// <param name="command">Gets the index of a random entry.</param>
    private static OperationAttack Of(string name, string input, Func<long, LedgerCommand> command) =>
        new($"{ILedger.ServiceName}/{name}", input, async federation =>
        {
            var range = await ReadRangeAsync(federation);
            return _ => command(Random.Shared.NextInt64(range.First, range.Count)).Encode();
        });

    /// <summary>An authority can erase only its own organisation's calls, so the attacker first makes many.</summary>
    private static async Task<OperationSource> PrepareErasureAsync(AttackedFederation federation)
    {
        var before = await ReadRangeAsync(federation);
        await using var connection = federation.Target.Connect(federation.Cluster, federation.AttackerKey);
        await using var attacker = connection.CreateClient(federation.AttackerKey, new());
        var put = KeyValueOperation.Put("erasable", new byte[100]);
        for (var request = 0; request < 100; request++)
            await attacker.For(KeyValueAttacks.Service).SubmitAsync([.. Enumerable.Repeat(put, 1000)]);
        var after = await ReadRangeAsync(federation);
        return _ => new EraseBody(Random.Shared.NextInt64(before.Count, after.Count)).Encode();
    }

    private static async Task<LedgerRange> ReadRangeAsync(AttackedFederation federation) =>
        JsonSerializer.Deserialize(
            await federation.CallAsync(ILedger.ServiceName, new ReadLedgerRange().Encode()),
            LedgerJson.Default.LedgerRange
        )!;
}
