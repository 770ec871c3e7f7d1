using OrleansPbft.ClientConsole.Backups;
using OrleansPbft.ClientConsole.Keys;
using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>The options and the steps with which 'cluster recover' restores a local cluster.</summary>
internal sealed class LocalRecovery(Command command, ConsoleIo io)
{
    private const int MaxCandidates = 20;

    private readonly Option<FileInfo?> _siloKey = command.AddOption<FileInfo?>(
        "--silo-key",
        "file",
        "For a local cluster: a copy of its keys/client.pem, so that the silo keeps its name and roles."
    );
    private readonly Option<string[]> _siloIds = command.AddOption<string[]>(
        "--silo-id",
        "ids",
        "For a local cluster whose backup does not name its silo's key: that key's id, or 'none'."
    );
    private readonly Option<bool> _newSettings = command.AddFlag(
        "--new-settings",
        "For a local cluster: let it start with another role authority or other options than it had."
    );

    public Option[] Options => [_siloKey, _siloIds, _newSettings];

    /// <param name="folder">The new journal directory, which is missing or empty.</param>
    /// <param name="reset">The new agreed time; null to keep that of the backup.</param>
    public CommandOutput Run(ParseResult parse, FileInfo file, DirectoryInfo folder, DateTimeOffset? reset)
    {
        using var key = parse.GetValue(_siloKey) is { } kept ? KeyFile.Load(kept.FullName) : KeyPair.Create();
        using var storage = new RecoveryStorage();
        using var progress = new OfflineProgress(io.ShowProgress);
        var (from, recorded, restore) = new BackupInput(file, io).Read(backup =>
            backup.Local is { } local
                ? (backup.ClusterId, local.Silo, new LocalRestore(backup, storage, progress))
                : throw new UsageException(
                    "This is the backup of a cluster with members. Give --member for each founder of the new cluster, or try the backup alone with 'cluster rehearse'."
                )
        );
        var (state, now) = (restore.State, io.Time.GetUtcNow());
        var grains = state.OpenTables().ElementAtOrDefault(state.Header.IndexOf(ExportedEntry.GrainsTable));
        restore.Time = RecoverCommand.TimeOf(state, now, reset);
        restore.FormerKeys = FindSiloKeys(parse, key, recorded, grains);
        restore.AllowsOtherSettings = parse.GetValue(_newSettings);
        KeyFolder.Create(folder.FullName);
        var id = restore.Write(folder.FullName, key, isRehearsal: false);
        string[] report =
        [
            $"The recovery starts from the saved state at {state.Sequence} of the local cluster {from}.",
            $"May be lost: calls that were acknowledged after {state.Header.Timestamp.ToDateTimeOffset():u}.",
            .. RecoverCommand.DescribeTime(state, restore.Time),
            .. RecoverCommand.ListOutgoing(state, lost: [], now, folder, isHeld: true),
            .. RecoverCommand.ListRevived(state, AccessMode.Open, changed: [], folder),
            .. grains is null ? [] : DescribeNames(grains, restore.FormerKeys.Except([$"{key.ClientId}"]), folder),
            .. grains is null ? [] : (string[])[LocalOrigin.OutboxAdvice],
        ];
        return CommandOutput.Done(
            [
                .. report,
                $"{folder} has a new local cluster of {restore.Replicas} replicas, {(id is null ? "which gets its id at the start" : $"with the id {id}")}.",
                $"Keep the old silo stopped. Start yours with its usual settings, and with --Pbft:JournalDirectory={ShellWord.OfPath(folder.FullName)}",
                "Then restart each client. It must not repeat a call whose outcome it does not know, before it has read the grain.",
            ],
            new
            {
                cluster = id,
                folder = folder.FullName,
                from,
                state.Sequence,
                report,
            }
        );
    }

    private static IEnumerable<Row> RowsOf(StateTable grains, string prefix) =>
        grains.Scan(KeyRange.OfPrefix(Encoding.UTF8.GetBytes(prefix)));

    private static JsonNode ReadClient(Row row) => JsonNode.Parse(StoredForm.ToJson(row.Value, dropsLabels: true))!;

    private static IEnumerable<string> DescribeNames(
        StateTable grains,
        IEnumerable<string> keys,
        DirectoryInfo folder
    ) =>
        from key in keys
        from row in RowsOf(grains, ReportedRows.Clients + key)
        select $"Not inherited: the name {ReadClient(row)["name"]} of the old silo's key {key}, which signed the calls through HTTP and Orleans. "
            + $"Recover again with --silo-key, or have the role authority name the new key in {Path.Combine(folder.ToString(), ConfigFolder.LocalKeys, ConfigFolder.ClientKey)}.";

    /// <summary>Finds the keys whose call ids must hold at the new silo, or a retry through it would run twice.</summary>
    private string[] FindSiloKeys(ParseResult parse, KeyPair key, LocalSilo? recorded, StateTable? grains)
    {
        if (recorded is not null)
        {
            if (parse.Has(_siloIds))
                throw new UsageException("This backup names its silo's key. Leave out --silo-id.");
            return !parse.Has(_siloKey) || recorded.SiloKeys.Contains($"{key.ClientId}")
                ? recorded.SiloKeys
                : throw new UsageException($"The silo had the key {recorded.SiloKeys[0]}, not {key.ClientId}.");
        }

        if (InheritanceOptions.SiloIdsOf(parse, _siloIds) is { } named)
            return named;
        if (parse.Has(_siloKey) || grains is null || !RowsOf(grains, ExportedEntry.CallIdPrefix).Any())
            return [];
        var candidates = RowsOf(grains, ExportedEntry.RoomPrefix)
            .Select(static row => Encoding.UTF8.GetString(row.KeySpan)[ExportedEntry.RoomPrefix.Length..])
            .Where(static id => ClientId.TryParse(id, out _))
            .Concat(
                RowsOf(grains, ReportedRows.Clients)
                    .Select(ReadClient)
                    .Select(static client => $"{client["id"]} ({client["name"]})")
            );
        throw new UsageException(
            "This backup has call ids, but is too old to name the key with which its silo signed. Without that, a retry through HTTP or Orleans would run twice. "
                + "Give the old keys/client.pem with --silo-key, or its id with --silo-id, or '--silo-id none' if no such call had an id. "
                + $"The keys without a name, and then the named ones, begin with: {string.Join(", ", candidates.Take(MaxCandidates))}"
        );
    }
}
