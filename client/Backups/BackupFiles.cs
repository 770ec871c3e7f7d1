using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Backups;

/// <summary>Summarizes a verified backup file, which holds the replicated state at one checkpoint.</summary>
/// <param name="Cluster">The cluster file, with all epochs up to that of the saved state; null for a local cluster.</param>
/// <param name="Signers">
/// The members that signed the checkpoint. Empty for the first state of an epoch, which <paramref name="Cluster"/>
/// already certifies.
/// </param>
/// <param name="Entries">How many key-value entries the replicated services have stored.</param>
internal sealed record BackupSummary(
    ClusterId ClusterId,
    ClusterFile? Cluster,
    CheckpointId Id,
    DateTimeOffset Time,
    string[] Signers,
    long Entries
)
{
    /// <summary>The ids of the keys with which a local cluster's silo has signed calls; null if the backup names none.</summary>
    public string[]? LocalSilos { get; init; }
}

/// <summary>Fetches, verifies and exports backup files, without loading the whole state into memory.</summary>
internal static class BackupFiles
{
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromSeconds(10);

    /// <summary>Downloads a backup from the operator's own silo into a new file, which only its owner can read.</summary>
    /// <remarks>A state can be large, so the download has no time limit. The silo is probed every 10 s instead.</remarks>
    /// <returns>
    /// How many batches the backup is behind the cluster; null if the silo cannot tell. Always 0 unless
    /// <paramref name="allowsStale"/> is true.
    /// </returns>
    /// <exception cref="PbftException">The silo refuses, or does not answer.</exception>
    /// <exception cref="IOException">The file exists, or cannot be written.</exception>
    public static async Task<long?> FetchAsync(
        Uri silo,
        string path,
        bool allowsStale,
        ConsoleIo io,
        CancellationToken cancelled
    )
    {
        using var abandoned = CancellationTokenSource.CreateLinkedTokenSource(cancelled);
        var download = DownloadAsync(silo, path, allowsStale, io, abandoned.Token);
        try
        {
            while (await Task.WhenAny(download, Task.Delay(ProbeInterval, io.Time, abandoned.Token)) != download)
                await SiloHttp.GetPublicAsync(silo, ClusterInfo.Path, TextKind.Cluster.MaxBytes, cancelled);
            return await download;
        }
        finally
        {
            await abandoned.CancelAsync();
            await Task.WhenAny(download); // waits until the download has closed the file
            io.ShowProgress("");
        }
    }

    /// <summary>Verifies every signature and every entry of a backup.</summary>
    /// <exception cref="InvalidDataException">The backup is damaged or forged. The message names the file.</exception>
    public static BackupSummary Verify(FileInfo file, ConsoleIo io) => Read(file, io, static (_, _) => { });

    /// <summary>Writes a line of JSON for each entry of the services, and verifies them on the way.</summary>
    /// <inheritdoc cref="Verify"/>
    public static (BackupSummary Summary, ExportReport Report) Export(FileInfo file, FileStream output, ConsoleIo io)
    {
        using var spool = PrivateFiles.Create($"{output.Name}.{Guid.NewGuid():N}", FileOptions.DeleteOnClose);
        var report = new ExportReport();
        using var lines = new ExportWriter(output, spool, ConsoleJson.OneLine.Encoder) { OnLine = report.Add };
        var summary = Read(file, io, lines.Write);
        lines.Complete();
        if (report.HasGrains && FindSilos(summary) is { Count: > 0 } silos)
            lines.Write(
                ExportedEntry.GrainsTable,
                new(
                    Encoding.UTF8.GetBytes(ExportedEntry.SilosKey),
                    1,
                    StoredForm.FromJson(Encoding.UTF8.GetBytes(silos.ToJsonString()))
                )
            );
        if (report.HasGrains && summary.Cluster?.Current.Access != AccessMode.Listed)
            lines.Write(ExportedEntry.AllClients.Service, ExportedEntry.AllClients.Entry);
        return (summary, report);
    }

    /// <summary>Lists the keys with which the silos have signed calls, as docs/reference/stored-format.md specifies them.</summary>
    private static JsonArray FindSilos(BackupSummary summary)
    {
        var silos =
            summary.Cluster?.Current is { } agreed && FormatVersions.ExportsSiloKeys(agreed.Options)
                ? from client in agreed.Clients
                where agreed.Find(client.Name) is not null
                select Describe($"{client.Key.ClientId}", client.Name)
                : from key in summary.LocalSilos ?? []
                select Describe(key, member: null);
        return new(silos.ToArray<JsonNode?>());

        static JsonObject Describe(string key, string? member) =>
            new()
            {
                ["key"] = key,
                ["member"] = member,
                ["until"] = 0,
            };
    }

    private static async Task<long?> DownloadAsync(
        Uri silo,
        string path,
        bool allowsStale,
        ConsoleIo io,
        CancellationToken cancelled
    )
    {
        using var handler = SiloHttp.CreateHandler();
        using var http = new HttpClient(handler) { Timeout = Timeout.InfiniteTimeSpan };
        using var request = SiloHttp.CreateRequest(
            HttpMethod.Post,
            silo,
            $"{MemberPaths.Backup}?allowStale={allowsStale}"
        );
        io.ShowProgress("waiting for a checkpoint ...");
        try
        {
            using var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancelled);
            if (!response.IsSuccessStatusCode)
                throw await SiloHttp.RefusalAsync(response, silo, MemberPaths.Backup, cancelled);
            await using var file = PrivateFiles.Create(path);
            var copying = response.Content.CopyToAsync(file, cancelled);
            do io.ShowProgress($"fetching the state: {new FileInfo(path).Length >> 20:N0} MiB");
            while (
                await Task.WhenAny(copying, Task.Delay(SiloProgram.ProgressInterval, io.Time, CancellationToken.None))
                != copying
            );
            await copying;
            await file.FlushAsync(cancelled);
            FileSync.Flush(file.SafeFileHandle, path);
            return
                response.Headers.TryGetValues(MemberPaths.MissingHeader, out var values)
                && long.TryParse(values.First(), out var missing)
                ? missing
                : null;
        }
        catch (Exception failure) when (SiloHttp.IsConnectionFailure(failure))
        {
            throw new PbftConnectionException(
                failure
                    is HttpRequestException
                    {
                        HttpRequestError: HttpRequestError.ConnectionError
                            or HttpRequestError.NameResolutionError
                            or HttpRequestError.ProxyTunnelError
                    }
                    ? $"No silo answers at {silo}. Is it running? {failure.Message}"
                    : $"The silo at {silo} did not send a complete backup. Its log gives the cause, such as damage that its replica is repairing. Try again. {failure.Message}",
                mayHaveExecuted: false,
                failure
            );
        }
    }

    /// <summary>Verifies a backup, and passes each entry on with the name of its table.</summary>
    /// <inheritdoc cref="Verify"/>
    public static BackupSummary Read(FileInfo file, ConsoleIo io, Action<string, Row> onEntry) =>
        new BackupInput(file, io).Read(backup =>
        {
            using var progress = new OfflineProgress(io.ShowProgress);
            backup.Progress = progress;
            var (tables, entries) = (backup.State.Header.Tables, 0L);
            foreach (var (table, entry) in backup.State.ReadEntries())
            {
                if (table == 0 || tables[table].Name == IConfigurationService.TableName)
                    continue;
                onEntry(tables[table].Name, entry);
                entries++;
            }

            return new BackupSummary(
                backup.ClusterId,
                backup.IsLocal ? null : backup.Cluster,
                backup.Id,
                backup.State.Header.Timestamp.ToDateTimeOffset(),
                backup.Signers,
                entries
            )
            {
                LocalSilos = backup.Local?.Silo?.SiloKeys,
            };
        });
}
