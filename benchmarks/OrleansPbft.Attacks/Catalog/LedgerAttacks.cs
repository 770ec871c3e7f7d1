using System.Text.Json;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.Attacks;

/// <summary>An attack for each command of the ledger.</summary>
internal static class LedgerAttacks
{
    public static OperationAttack[] All { get; } =
    [
        .. Of("range", "has no arguments", static _ => new ReadLedgerRange()).OrderedAndRead(),
        .. Of("tiles", "single bytes of scattered tiles", static index => new ReadTiles(
                Level: null,
                index * LedgerLeaf.Bytes,
                Length: 1
            ))
            .OrderedAndRead(),
        .. Of("entry", "scattered entries", static index => new ReadEntry(index, Offset: int.MaxValue))
            .OrderedAndRead(),
        .. Of("history", "a name that never occurs", static index => new ReadHistory(
                "absent",
                index,
                ReadHistory.MaxLimit
            ))
            .OrderedAndRead(),
        .. Of("find", "scattered calls", static index => new FindEntry(index, Operation: 0)).OrderedAndRead(),
        Of("sign", "scattered entries", static index => new SignCheckpoint(index)).AsRead(),
        Of("erase", "scattered entries", static index => new EraseBody(index)),
    ];

    /// <param name="command">Gets the index of a random entry.</param>
    private static OperationAttack Of(string name, string input, Func<long, LedgerCommand> command) =>
        new($"{ILedger.ServiceName}/{name}", input, async federation =>
        {
            var answer = await federation.CallAsync(ILedger.ServiceName, new ReadLedgerRange().Encode());
            var range = JsonSerializer.Deserialize(answer, LedgerJson.Default.LedgerRange)!;
            return _ => command(Random.Shared.NextInt64(range.First, range.Count)).Encode();
        });
}
