namespace OrleansPbft.ClientConsole.Backups;

/// <summary>Tells what an import would refuse, carry or leave out of the grains' lines of an export.</summary>
/// <remarks>The console lacks the runtime of grains, so it reads the rows as docs/reference/stored-format.md specifies them.</remarks>
internal sealed class ExportReport
{
    private const int MaxExamples = 5; // of each kind

    private readonly Tally _calls = new("one-way calls");
    private readonly Tally _items = new("stream items");
    private readonly Tally _requests = new("requests of the outbox, which 'pbft grains outbox' lists and ends");
    private readonly Tally _failed = new("failed work, which 'pbft grains failed' retries or discards");
    private readonly HashSet<string?> _requestIds = []; // a request has a row, a callback, or both

    public bool HasGrains { get; private set; }

    /// <summary>How much work has not ended. Reminders and failed work do not count, because an import carries them.</summary>
    public long WaitingWork => Tallies.Sum(static tally => tally.Count);

    private Tally[] Tallies => [_calls, _items, _requests];

    public void Add(ExportedEntry line)
    {
        if (line.Service != ExportedEntry.GrainsTable)
            return;
        HasGrains = true;
        var key = Encoding.UTF8.GetString(line.Entry.KeySpan);
        if (key.StartsWith(ExportedEntry.FailedWorkPrefix, StringComparison.Ordinal))
            _failed.Add(Read(line)["work"]);
        else if (key.StartsWith(ReportedRows.Outbox, StringComparison.Ordinal))
            AddRequest(Read(line));
        else if (key.StartsWith(ReportedRows.Scheduled, StringComparison.Ordinal))
            AddScheduled(Read(line));
    }

    public IEnumerable<string> Describe() =>
        !HasGrains
            ? []
            :
            [
                WaitingWork == 0
                    ? "No work is waiting."
                    : "An import refuses this file, because work is waiting. Let that work end, and make a new backup:",
                .. Tallies.SelectMany(static tally => tally.Describe()),
                .. _failed
                    .Describe()
                    .Select(static (line, index) => index == 0 ? $"An import carries {line.TrimStart()}:" : line),
                "An import never carries events, the items that streams retain, or the ledger.",
            ];

    private static JsonNode Read(ExportedEntry line) =>
        JsonNode.Parse(StoredForm.ToJson(line.Entry.Value, dropsLabels: true))!;

    private void AddScheduled(JsonNode work)
    {
        switch ((string?)work["$type"])
        {
            case "call":
                _calls.Add(work);
                break;
            case "item":
                _items.Add(work);
                break;
            case "callback":
                AddRequest(work);
                break;
        }
    }

    private void AddRequest(JsonNode request)
    {
        if (_requestIds.Add((string?)request["id"]))
            _requests.Add(request);
    }

    private sealed class Tally(string kind)
    {
        private readonly List<string> _examples = [];

        public long Count { get; private set; }

        public void Add(JsonNode? work)
        {
            if (++Count <= MaxExamples)
                _examples.Add($"    {work?["grain"]}/{work?["key"]} {work?["name"]}");
        }

        public IEnumerable<string> Describe() => Count == 0 ? [] : [$"  {kind} ({Count} in all)", .. _examples];
    }
}
