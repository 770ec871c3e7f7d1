using System.Buffers;
using System.Runtime.CompilerServices;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft;

/// <summary>Reads a cluster's ledger (docs/guides/receipts.md). f + 1 replicas agree on each answer.</summary>
/// <remarks>
/// Every method throws what
/// <see cref="PbftClient.SubmitAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/> throws, and
/// <see cref="PbftOperationException"/> for an entry that is not retained, or for what this client may not do.
/// </remarks>
public sealed class LedgerClient
{
    internal const string NoLedger =
        "This cluster keeps no ledger, so it gives no receipts. Found one with the option LedgerMiB (docs/guides/receipts.md).";

    private const int EntriesInRead = 64;

    private readonly IPbftClient _client;

    /// <param name="client">The client of the cluster. Its key decides what may be read.</param>
    /// <exception cref="NotSupportedException">The cluster keeps no ledger.</exception>
    public LedgerClient(IPbftClient client)
    {
        ArgumentNullException.ThrowIfNull(client);
        try
        {
            _client = client.For(ILedger.ServiceName);
        }
        catch (ArgumentException missing)
        {
            throw new NotSupportedException(NoLedger, missing);
        }
    }

    /// <summary>Lists the retained calls that changed a key of the key-value store, the newest first.</summary>
    /// <param name="key">The key.</param>
    /// <param name="before">Only entries with a lower index.</param>
    /// <param name="cancellationToken">Stops waiting.</param>
    public IAsyncEnumerable<LedgerEntry> GetKeyHistoryAsync(
        string key,
        long before = long.MaxValue,
        CancellationToken cancellationToken = default
    ) => GetHistoryAsync(nameof(KeyValueStore), key, before, cancellationToken);

    /// <summary>
    /// Lists the retained calls that changed a grain, also through other grains, the newest first. Its class must allow
    /// that with <c>[AllowRead(GrainData.History)]</c>.
    /// </summary>
    /// <param name="grain">The name of its interface, without the I.</param>
    /// <param name="key">Its key.</param>
    /// <param name="before">Only entries with a lower index.</param>
    /// <param name="cancellationToken">Stops waiting.</param>
    public IAsyncEnumerable<LedgerEntry> GetGrainHistoryAsync(
        string grain,
        string key,
        long before = long.MaxValue,
        CancellationToken cancellationToken = default
    ) => GetHistoryAsync(GrainCall.Service, $"{grain}/{key}", before, cancellationToken);

    /// <summary>
    /// Erases the call and the result of an entry at all replicas. Its leaf stays, so all receipts stay valid. Only the
    /// role authority may do this, and the ledger records it.
    /// </summary>
    public async Task EraseAsync(long index, CancellationToken cancellationToken = default) =>
        PbftOperationException.ThrowUnlessDone(
            (await _client.SubmitAsync([new EraseBody(index).Encode()], cancellationToken)).Results[0]
        );

    internal async Task<LedgerRange> GetRangeAsync(CancellationToken cancellationToken) =>
        JsonSerializer.Deserialize(
            (await AskAsync(new ReadLedgerRange(), cancellationToken)).Span,
            LedgerJson.Default.LedgerRange
        )!;

    /// <inheritdoc cref="ReadTiles"/>
    internal async Task<ReadOnlyMemory<byte>> ReadTilesAsync(ReadTiles tiles, CancellationToken cancellationToken)
    {
        var bytes = new ArrayBufferWriter<byte>();
        while (bytes.WrittenCount < tiles.Length)
        {
            var rest = tiles with
            {
                Offset = tiles.Offset + bytes.WrittenCount,
                Length = tiles.Length - bytes.WrittenCount,
            };
            bytes.Write((await AskAsync(rest, cancellationToken)).Span);
        }

        return bytes.WrittenMemory;
    }

    /// <summary>Reads entries with their whole bodies, which are empty where they are erased or withheld.</summary>
    internal async Task<List<(LedgerLeaf Leaf, ReadOnlyMemory<byte> Body)>> ReadEntriesAsync(
        long[] indexes,
        CancellationToken cancellationToken
    )
    {
        List<(LedgerLeaf, ReadOnlyMemory<byte>)> entries = [];
        while (entries.Count < indexes.Length)
        {
            var asked = indexes.Skip(entries.Count).Take(EntriesInRead);
            var outcome = await _client.QueryAsync(
                [.. asked.Select(static one => new ReadOnlyMemory<byte>(new ReadEntry(one, 0).Encode()))],
                cancellationToken
            );
            foreach (
                var result in outcome.Results.TakeWhile(
                    static (one, i) => i == 0 || one.Status != OrleansPbft.OperationStatus.ResultTooLarge
                )
            )
            {
                var first = EntryPart.Read(PbftOperationException.ThrowUnlessDone(result));
                entries.Add((first.Leaf, await CompleteAsync(indexes[entries.Count], first, cancellationToken)));
            }
        }

        return entries;
    }

    internal async IAsyncEnumerable<LedgerEntry> GetHistoryAsync(
        string service,
        string name,
        long before,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        for (long? next = before; next is { } index; )
        {
            var answer = await AskAsync(new ReadHistory(service, name, index, EntriesInRead), cancellationToken);
            var page = JsonSerializer.Deserialize(answer.Span, LedgerJson.Default.HistoryPage)!;
            foreach (
                var (at, (leaf, body)) in page.Indexes.Zip(await ReadEntriesAsync(page.Indexes, cancellationToken))
            )
                yield return LedgerEntry.Of(at, leaf, body);
            next = page.Next;
        }
    }

    private async Task<ReadOnlyMemory<byte>> CompleteAsync(
        long index,
        EntryPart part,
        CancellationToken cancellationToken
    )
    {
        var body = new ArrayBufferWriter<byte>();
        body.Write(part.Part.Span);
        while (body.WrittenCount < part.BodyBytes)
        {
            part = EntryPart.Read(await AskAsync(new ReadEntry(index, body.WrittenCount), cancellationToken));
            body.Write(part.Part.Span);
        }

        return part.BodyBytes > 0 ? body.WrittenMemory : default; // it may have been erased meanwhile
    }

    private async Task<ReadOnlyMemory<byte>> AskAsync(LedgerCommand command, CancellationToken cancellationToken) =>
        PbftOperationException.ThrowUnlessDone(
            (await _client.QueryAsync([command.Encode()], cancellationToken)).Results[0]
        );
}
