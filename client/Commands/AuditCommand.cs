using OrleansPbft.ClientConsole.Ledger;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>ledger audit: copies the cluster's ledger into a folder, and checks that it has only grown.</summary>
internal sealed class AuditCommand(PbftClient client, DirectoryInfo root, bool archivesBodies, ConsoleIo io)
{
    /// <summary>How often --follow also checks the whole copy for damage.</summary>
    private static readonly TimeSpan FullCheckInterval = TimeSpan.FromDays(1);

    public static Command Create(CommandContext context)
    {
        var command = new Command("audit", "Copy the ledger, and check that it has only grown since the last time.");
        var path = command.AddArgument<DirectoryInfo>("folder", "Keeps the copy, and the checkpoint that is pinned.");
        var follow = command.AddFlag("--follow", "Continue until Ctrl-C, also through outages.", "-f");
        var interval = command.AddInterval();
        var bodies = command.AddFlag("--bodies", "Also archive the calls and results that this key may read.");
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var (root, pause) = (parse.GetRequiredValue(path), parse.GetInterval(interval));
            var client = await context.ConnectAsync(parse, cancelled);
            _ = new LedgerClient(client); // refuses a cluster without a ledger, before anything is written
            PrivateFiles.CreateDirectory(root.FullName);
            using var held = FileLock.TryAcquire(Path.Combine(root.FullName, "lock"))
                ?? throw new IOException($"Another audit uses {root}.");
            await context.OnAnsweredAsync();
            var audit = new AuditCommand(client, root, parse.GetValue(bodies), context.Io);
            return parse.GetValue(follow)
                ? await audit.FollowAsync(pause, context.Options.IsJson(parse), cancelled)
                : await audit.RunAsync(checksCopy: true, cancelled);
        });
    }

    private async Task<CommandOutput> FollowAsync(TimeSpan pause, bool asJson, CancellationToken cancelled)
    {
        var (nextFullCheck, lastText) = (io.Time.GetUtcNow(), "");
        while (!cancelled.IsCancellationRequested)
        {
            CommandOutput output;
            try
            {
                var checksCopy = io.Time.GetUtcNow() >= nextFullCheck;
                output = await RunAsync(checksCopy, cancelled);
                if (checksCopy)
                    nextFullCheck = io.Time.GetUtcNow() + FullCheckInterval;
            }
            catch (PbftException outage)
                when (outage is PbftTimeoutException or PbftBusyException or PbftConnectionException)
            {
                const string Message = "The cluster does not answer. The audit continues when it does.";
                output = CommandOutput.Error(ExitCode.NoQuorum, outage.Code, Message);
            }
            catch (OperationCanceledException) when (cancelled.IsCancellationRequested)
            {
                break;
            }

            if (output.Text != lastText)
                await output.WriteAsync(io, asJson);
            lastText = output.Text;
            await Task.Delay(pause, io.Time, cancelled).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return CommandOutput.Written(ExitCode.Done);
    }

    private async Task<CommandOutput> RunAsync(bool checksCopy, CancellationToken cancelled)
    {
        var folder = await AuditFolder.OpenAsync(root.FullName, client.Cluster, cancelled);
        if (folder.Cluster.Id != client.Cluster.Id)
            throw new InvalidDataException(
                $"{root} contains the ledger of the cluster {folder.Cluster.Id}, and this is {client.Cluster.Id}. A new or recovered cluster has a new ledger. Give it a new folder."
            );
        var auditor = new Auditor(client, folder, io);
        await auditor.CatchUpAsync(cancelled);
        if (archivesBodies)
            await auditor.ArchiveBodiesAsync(cancelled);
        // Check the copy last. Otherwise old damage would stop the audit from fetching new entries before the cluster
        // deletes them.
        if (checksCopy)
        {
            using var progress = new OfflineProgress(io.ShowProgress);
            folder.CheckAll(progress, cancelled);
        }

        if (folder.Pinned is not { } pinned)
            return CommandOutput.Done(["The ledger is empty."], new { size = 0 });
        var (epoch, replicas) = pinned.Verify(folder.Cluster);
        var size = pinned.Note.Size;
        var hash = NoteEncoding.ToBase64(pinned.Note.Root);
        var signers = epoch.NamesOf(replicas);
        return CommandOutput.Done(
            [
                $"The ledger has {size} entries, and has only grown since this audit began. Its root is {hash}, signed by {string.Join(", ", signers)}.",
            ],
            new
            {
                size,
                root = hash,
                epoch.Epoch,
                signers,
            }
        );
    }
}
