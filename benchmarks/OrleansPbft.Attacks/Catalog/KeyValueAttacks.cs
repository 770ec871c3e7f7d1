using OrleansPbft.Services;
using static OrleansPbft.KeyValueOperation;

namespace OrleansPbft.Attacks;

/// <summary>The contents of the key-value store, and an attack for each of its operations.</summary>
internal static class KeyValueAttacks
{
    public const string Service = nameof(KeyValueStore);

    private const int Entries = 200_000;
    private const int LargeEntries = 256;
    private const int RowsPerPattern = 64_000;

    private static readonly byte[] LargeValue = new byte[KeyValueStore.MaxValueBytes];

    /// <summary>Of every so many rows, all but the first are deleted. Scans jump over runs of 32 deleted rows or more.</summary>
    private static readonly int[] Periods = [RowsPerPattern, 40, 31];

    /// <summary>The value of the ordinary entries. It is a number, so that it can be incremented.</summary>
    public static ReadOnlySpan<byte> Value => "1000000000000000"u8;

    public static OperationAttack[] All { get; } =
    [
        .. new OperationAttack(
            $"{Service}/Range/gap",
            "across one run of 63,999 deleted rows",
            static _ => Range($"deleted/{RowsPerPattern}/", limit: 1),
            DeleteAsync
        ).OrderedAndRead(),
        new OperationAttack(
            $"{Service}/Range/runs",
            "across runs of 30 or 39 deleted rows",
            static number =>
                Range("deleted/", DeletedKey(Periods[1 + (number % 2)], Random.Shared.Next(RowsPerPattern)), limit: 2),
            DeleteAsync
        ).AsRead(),
        new OperationAttack($"{Service}/Range/large", "reads ahead into values of 64 KiB", static _ =>
            Range("large/", LargeKey(Random.Shared.Next(LargeEntries)), limit: 1)
        ),
        .. new OperationAttack($"{Service}/Get", "random keys", static _ => Get(RandomKey())).OrderedAndRead(),
        new($"{Service}/Put", "random keys, in 16 requests at a time", static _ => Put(RandomKey(), Value))
        {
            InFlight = 16,
        },
        new($"{Service}/Put/large", "values of 64 KiB", static number => Put(LargeKey(number), LargeValue)),
        new($"{Service}/Increment", "loads values of 64 KiB", static number => Increment(LargeKey(number))),
        new($"{Service}/Delete", "a queue: put, delete and scan", static number => (number % 3) switch
            {
                0 => Put($"queue/{number + 3000:x8}", Value),
                1 => Delete($"queue/{number - 1:x8}"),
                _ => Range("queue/", limit: 1),
            }),
        new OperationAttack($"{Service}/Get/rejected", "empty keys", static _ => Get("")).RejectedWith("key-empty"),
    ];

    public static string RandomKey() => KeyOf(Random.Shared.Next(Entries));

    public static async Task FillAsync(AttackedFederation federation)
    {
        foreach (var part in Enumerable.Range(0, Entries).Chunk(Entries / 5))
        {
            await Console.Error.WriteLineAsync($"Filling the store: {part[0]:N0} of {Entries:N0} entries");
            await federation.CallAllAsync(Service, part.Select(static index => Put(KeyOf(index), Value)));
        }

        // A small entry follows each large one, so that a scan can read a large value without returning it.
        var large = Enumerable.Range(0, LargeEntries).Select(LargeKey).ToArray();
        await federation.CallAllAsync(Service, large.Select(static key => Put(key, LargeValue)), perRequest: 3);
        await federation.CallAllAsync(Service, large.Select(static key => Put($"{key}/small", Value)));
    }

    /// <summary>Each run deletes anew, because compaction removes the tombstones from a federation that is kept.</summary>
    private static async Task DeleteAsync(AttackedFederation federation)
    {
        foreach (var period in Periods)
        {
            await Console.Error.WriteLineAsync($"Deleting runs of {period - 1:N0} rows");
            var rows = Enumerable.Range(0, RowsPerPattern + 1).ToArray();
            await federation.CallAllAsync(Service, rows.Select(row => Put(DeletedKey(period, row), [])));
            await federation.CallAllAsync(
                Service,
                rows.Where(row => row % period != 0).Select(row => Delete(DeletedKey(period, row)))
            );
        }
    }

    private static string KeyOf(int index) => $"entry/{index:x5}";

    private static string LargeKey(int index) => $"large/{index % LargeEntries:x3}";

    private static string DeletedKey(int period, int row) => $"deleted/{period}/{row:x4}";
}
