namespace OrleansPbft.Storage;

/// <summary>
/// Lists what may have reached external systems before a disaster recovery, although the recovered grains do not know
/// of it. Grains reach such systems through requests in their outbox
/// (docs/reference/recovery.md#what-may-have-left-the-cluster).
/// </summary>
/// <remarks>
/// The console has neither Orleans nor the grains' classes. So this class reads the rows of the grains as
/// docs/reference/stored-format.md specifies them.
/// </remarks>
internal static class OutgoingWork
{
    public const string FileName = "outgoing.jsonl";

    private const string Requests = ReportedRows.Outbox;
    private const string Scheduled = ReportedRows.Scheduled;
    private const string Heading = "May have left the cluster:";
    private const int MaxReported = 5;

    private static readonly string[] ListedFields = ["id", "grain", "key", "name", "waiting", "data"];

    /// <summary>Finds the requests that grains have sent in batches that the recovery leaves out.</summary>
    /// <returns>One line for each request; null if <paramref name="leftOut"/> is null.</returns>
    public static JsonObject[]? FindLost(IEnumerable<(SequenceNumber Sequence, Batch Batch)>? leftOut) =>
        leftOut?.SelectMany(static slot => FindRequests(slot.Sequence, slot.Batch)).DistinctBy(IdOf).ToArray();

    /// <summary>Writes a line of JSON for each request and each piece of overdue work.</summary>
    /// <param name="grains">The recovered table of the grains.</param>
    /// <param name="lost">The result of <see cref="FindLost"/>; null if the recovery has lost no call.</param>
    /// <param name="until">The latest time at which the old cluster may have run.</param>
    /// <param name="isHeld">True if the new cluster's outbox waits for its operator.</param>
    /// <returns>A summary for the operator.</returns>
    public static List<string> Write(
        StateTable grains,
        JsonObject[]? lost,
        DateTimeOffset until,
        TextWriter file,
        bool isHeld = false
    )
    {
        var store = new OrderedStore();
        Invariant.Require(store.Restore(grains), "the table of the grains is that of an ordered store");
        var values = new ServiceState(store);
        List<string> report = [];
        Add(
            Read(Requests).Select(static request => LineOf("waiting", TimeOf(request["sent"]), request)),
            "waiting requests of the outbox",
            isHeld
                ? "Each runs again with the same id once you release the outbox. After its deadline, it ends as Expired."
                : "A founder with the member's name runs each again, with the same id. Without that founder, or after its deadline, it ends as Expired."
        );
        if (lost is null)
            return report;
        Add(lost.Where(IsNotWaiting), "requests of the outbox from lost calls", "Their grains no longer know of them.");
        // A waiting request has a callback for its deadline, and was listed above.
        Add(
            Read(Scheduled)
                .Where(work => TimeOf(work["due"]) <= until && IsNotWaiting(work))
                .Select(static work => LineOf($"{work["$type"]}", TimeOf(work["due"]), work)),
            "the effects of overdue scheduled work",
            "It runs at the start, perhaps for the second time. Requests that it sends get NEW ids."
        );
        report.Add(
            $"{Heading} the events of lost calls, and the requests of calls that no source has. Compare with the other systems before you {(isHeld ? "release the outbox" : "start the silos")}."
        );
        return report;

        IEnumerable<JsonObject> Read(string prefix) =>
            values
                .RangeBytes(prefix)
                .Select(static row => JsonNode.Parse(StoredForm.ToJson(row.Bytes, dropsLabels: true))!.AsObject());

        bool IsNotWaiting(JsonObject record) => IdOf(record) is not { } id || !values.Contains(Requests + id);

        void Add(IEnumerable<JsonObject> lines, string what, string consequence)
        {
            var (start, count) = (report.Count, 0L);
            foreach (var line in lines)
            {
                file.WriteLine(line.ToJsonString());
                if (++count <= MaxReported)
                    report.Add(Describe(line));
            }

            if (count > 0)
                report.Insert(start, $"{Heading} {what} ({count} in all, listed in {FileName}). {consequence}");
        }
    }

    private static IEnumerable<JsonObject> FindRequests(SequenceNumber sequence, Batch batch)
    {
        foreach (var write in batch.Outcome?.Writes ?? [])
        {
            var key = Encoding.UTF8.GetString(write.Key.Span);
            if (!key.StartsWith(Requests, StringComparison.Ordinal))
                continue;
            var line = LineOf("lost", batch.Timestamp.ToDateTimeOffset(), TryRead(write.Delta));
            line["id"] = key[Requests.Length..];
            line["sequence"] = sequence.Value;
            yield return line;
        }
    }

    /// <summary>
    /// Reads a written row. Returns null if the batch only removes the row, or has it as a difference from other rows,
    /// which may be lost too.
    /// </summary>
    private static JsonObject? TryRead(ReadOnlyMemory<byte> delta) =>
        !delta.IsEmpty
        && ValueDelta.Fits(delta, sourceBytes: 0, maxCopiedBytes: 0)
        && StoredForm.TryToJson(ValueDelta.Outline(delta), dropsLabels: true) is { } json
            ? JsonNode.Parse(json) as JsonObject
            : null;

    private static JsonObject LineOf(string kind, DateTimeOffset time, JsonObject? record)
    {
        var line = new JsonObject { ["kind"] = kind, ["time"] = time.UtcDateTime.ToString("O") };
        foreach (var name in ListedFields)
        {
            if (record?[name] is { } value)
                line[name] = value.DeepClone();
        }

        return line;
    }

    private static string Describe(JsonObject line)
    {
        var sender = line["grain"] is null ? "" : $"{line["grain"]}/{line["key"]} {line["name"]} ";
        return $"  {line["time"]} {line["kind"]} {sender}{IdOf(line)}".TrimEnd();
    }

    private static string? IdOf(JsonObject record) => (string?)record["id"];

    private static DateTimeOffset TimeOf(JsonNode? microseconds) => new Instant((long)microseconds!).ToDateTimeOffset();
}
