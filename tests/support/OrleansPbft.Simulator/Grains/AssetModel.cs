using System.Collections.Immutable;
using OrleansPbft.Simulator.Epochs;

namespace OrleansPbft.Simulator.Grains;

/// <param name="Look">Null if the grain does not exist.</param>
/// <param name="Erased">How many entries of its history were erased.</param>
/// <param name="History">The other entries, as text.</param>
internal sealed record AssetState(Look? Look, int Erased, ImmutableList<string> History);

/// <summary>The states and histories that each <see cref="Asset"/> must have had. Lists are by the asset's number.</summary>
internal sealed class AssetModel(EpochReport report)
{
    private static readonly ImmutableList<AssetState> Initial =
    [
        .. Enumerable.Repeat(new AssetState(null, 0, []), Asset.Count),
    ];

    private readonly List<(SequenceNumber Sequence, ImmutableList<AssetState> Assets)> _committed =
    [
        (default, Initial),
    ];

    public ImmutableList<AssetState> Current { get; private set; } = Initial;

    /// <summary>Writes a real entry as the model writes its own.</summary>
    public static string Describe(HistoryEntry entry) =>
        $"{entry.Number}: {entry.Method} by {entry.CallingGrain} for {entry.Caller?.Client}, {entry.Cause} at {entry.Sequence} {entry.Time:O}, {entry.Notes}"
        + string.Concat(
            entry
                .Changes!.Select(static change => $", {change.Name}={change.Value?.ToString() ?? "null"}")
                .Order(StringComparer.Ordinal)
        )
        + string.Concat(
            entry.Events!.Select(static published => $", {published.Name} {published.Data.GetProperty("size")}")
        );

    /// <summary>Lists the assets at the end of a batch, and after each later transaction.</summary>
    public IEnumerable<ImmutableList<AssetState>> Since(SequenceNumber sequence) =>
        _committed
            .Skip(_committed.FindLastIndex(state => state.Sequence <= sequence))
            .Select(static state => state.Assets);

    public void Commit(SequenceNumber sequence) => _committed.Add((sequence, Current));

    public void Paint(WorkItem call, int number, Look look)
    {
        var old = Current[number].Look;
        var colour = old is null || old.Colour != look.Colour ? $", colour={look.Colour ?? "null"}" : "";
        var size = old?.Size != look.Size ? $", size={look.Size}" : "";
        Append(
            call,
            number,
            Current[number] with
            {
                Look = look,
            },
            nameof(Paint),
            $"None{colour}{size}, Look {look.Size}"
        );
    }

    public void Delete(WorkItem call, int number)
    {
        if (Current[number].Look is null)
            return;
        Append(call, number, Current[number] with { Look = null }, nameof(Delete), "Deleted");
        report.Count(GrainWitness.AssetsDeleted);
    }

    public void Erase(WorkItem call, int number)
    {
        var (look, erased, history) = Current[number];
        look ??= new(null, 0); // a writing call stores the fields of a new grain
        Append(call, number, new(look, erased + history.Count, []), nameof(Erase), "ErasedHistory");
        report.Count(GrainWitness.HistoriesErased);
    }

    private void Append(WorkItem call, int number, AssetState asset, string method, string effects)
    {
        var caller = call.HasCaller ? $"{call.Origin}" : "";
        var cause = call.Trigger == Trigger.Client ? "Call" : $"{call.Trigger}";
        var entry =
            $"{asset.Erased + asset.History.Count + 1}: {method} by Account/{call.Account} for {caller}, {cause} at {call.Cause!.Position.Sequence} {call.Cause.Time:O}, {effects}";
        Current = Current.SetItem(number, asset with { History = asset.History.Add(entry) });
        if (!call.HasCaller)
            report.Count(GrainWitness.HistoryEntriesOfScheduledWork);
    }
}
