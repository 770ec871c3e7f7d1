namespace OrleansPbft.Storage;

/// <summary>
/// Lists the keys that have rights in a recovered state, although lost calls may have revoked them. A revocation that
/// is in no source leaves no trace, so all named and listed keys are candidates.
/// </summary>
/// <inheritdoc cref="OutgoingWork" path="/remarks"/>
internal static class RevivedKeys
{
    public const string FileName = "revived.jsonl";

    private const string Named = ReportedRows.Clients;

    /// <summary>Finds the ids of the keys whose names or roles change in batches that the recovery leaves out.</summary>
    /// <returns>Null if <paramref name="leftOut"/> is null.</returns>
    public static string[]? FindChanged(IEnumerable<(SequenceNumber Sequence, Batch Batch)>? leftOut) =>
        leftOut
            ?.SelectMany(static slot => slot.Batch.Outcome?.Writes ?? [])
            .Select(static write => Encoding.UTF8.GetString(write.Key.Span))
            .Where(static key => key.StartsWith(Named, StringComparison.Ordinal))
            .Select(static key => key[Named.Length..])
            .Distinct()
            .ToArray();

    /// <summary>Reports the clients and authorities of a founding document that the old cluster has changed later.</summary>
    public static IEnumerable<string> FindSettings(
        ClusterConfiguration founding,
        ClusterConfiguration recovered,
        ClusterConfiguration newest
    ) =>
        founding
            .RoleAuthority.Settings.Select(static setting => setting.Key)
            .Concat(founding.Clients.Intersect(recovered.Clients).Select(static client => Setting.Client + client.Name))
            .Where(name =>
                newest.Epoch > recovered.Epoch && newest.Settings.GetValueOrDefault(name) != founding.Settings[name]
            )
            .Select(name => $"Revived: {name} = {founding.Settings[name]}, which a later epoch had changed.");

    /// <summary>Writes a line of JSON for each name and each listed key.</summary>
    /// <param name="grains">The recovered table of the grains; null if there is none.</param>
    /// <param name="clients">The recovered list of clients; null if there is none.</param>
    /// <param name="changed">The result of <see cref="FindChanged"/>.</param>
    /// <returns>A summary for the operator.</returns>
    public static List<string> Write(StateTable? grains, StateTable? clients, string[] changed, TextWriter file)
    {
        List<string> report = [];
        var count = 0;
        foreach (var row in grains?.Scan(KeyRange.OfPrefix(Encoding.UTF8.GetBytes(Named))) ?? [])
        {
            var named = Add("named", StoredForm.ToJson(row.Value, dropsLabels: true));
            if (changed.Contains($"{named["id"]}"))
                report.Add(
                    $"Revived: the key {named["id"]} as {named["name"]}, with the rights that it had before a lost call."
                );
        }

        foreach (var row in clients?.Scan(ClientRegister.ListedRows) ?? [])
            Add("listed", row.Value.Span);
        if (count > 0)
            report.Add(
                $"May be revived: names and listed keys ({count} in all, listed in {FileName}). Each organisation checks its own, and repeats its revocations before clients can connect."
            );
        return report;

        JsonNode Add(string kind, ReadOnlySpan<byte> json)
        {
            var line = JsonNode.Parse(json)!;
            line["kind"] = kind;
            file.WriteLine(line.ToJsonString());
            count++;
            return line;
        }
    }
}
