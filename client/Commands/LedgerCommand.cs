using System.CommandLine;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Ledger;
using OrleansPbft.Cryptography;
using OrleansPbft.Services;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>receipt, verify, history, audit and ledger: the commands of docs/guides/receipts.md.</summary>
internal static class LedgerCommand
{
    private const int MaxHistoryEntries = 100_000;
    private const int MaxShownChars = 200;
    private const int MaxFileBytes = 512 << 20;

    public static IEnumerable<Command> Create(CommandContext context) =>
        [
            CreateReceipt(context),
            CreateVerify(context),
            CreateHistory(context),
            CreateAudit(context),
            new("ledger", "Erase a call, compare checkpoints, or list the keys that sign them.")
            {
                CreateErase(context),
                CreateCompare(context),
                CreateKeys(context),
            },
        ];

    private static Command CreateReceipt(CommandContext context)
    {
        var (index, audit) = (IndexArgument(), AuditOption("Make it from the folder of an audit, without a network."));
        var output = new Option<FileInfo?>("--out")
        {
            Description = "A new file for it. By default it is printed.",
            HelpName = "file",
        };
        var command = new Command("receipt", "Get the receipt of an earlier call.") { index, output, audit };
        context.SetAction(command, async (parse, cancelled) =>
        {
            if (parse.GetValue(index) < 0)
                throw new UsageException($"{parse.GetValue(index)} is not an index. The ledger begins with entry 0.");
            Receipt receipt;
            if (parse.GetValue(audit) is { } path)
            {
                var folder = await AuditFolder.OpenAsync(path.FullName, cluster: null, cancelled);
                (receipt = folder.GetReceipt(parse.GetValue(index))).Verify(folder.Cluster);
            }
            else
            {
                receipt = await (await context.ConnectAsync(parse, cancelled)).GetReceiptAsync(
                    parse.GetValue(index),
                    cancelled
                );
            }

            if (receipt.Body.IsEmpty)
                await context.Io.Errors.WriteLineAsync(
                    parse.GetValue(audit) is null
                        ? "This receipt does not say what was called: that was erased, or this key may not read it. Use the caller's key, with --key or --config."
                        : "This receipt does not say what was called, because the folder does not have that. 'audit --bodies' archives the calls that its key may read."
                );
            if (parse.GetValue(output) is not { } file)
                return CommandOutput.Done([], new() { ["receipt"] = receipt.ToString() }) with
                {
                    Raw = Encoding.UTF8.GetBytes(receipt.ToString()),
                };
            ReceiptOption.Save(receipt, file);
            return CommandOutput.Done(
                [$"{file}: the receipt of entry {receipt.Index}"],
                new() { ["file"] = file.FullName }
            );
        });
        return command;
    }

    private static Command CreateVerify(CommandContext context)
    {
        var file = new Argument<FileInfo>("receipt") { Description = "The file with the receipt." };
        var (cluster, audit) = (
            ClusterOption(),
            AuditOption("Trust the checkpoint that an audit has pinned, and no older key.")
        );
        var command = new Command("verify", "Check a receipt, and say what it proves. It needs no network and no key.")
        {
            file,
            cluster,
            audit,
        };
        context.SetAction(command, async (parse, cancelled) =>
        {
            if (parse.GetValue(audit) is not null && parse.GetValue(cluster) is not null)
                throw new UsageException("Give either --cluster or --audit.");
            Func<Receipt, VerifiedReceipt> verify;
            if (parse.GetValue(audit) is { } path)
                verify = (await AuditFolder.OpenAsync(path.FullName, cluster: null, cancelled)).Verify;
            else
                verify = VerifierOf(await LoadTrustedAsync(context, parse, cluster, cancelled));
            var text = await ReadAsync(parse.GetRequiredValue(file), cancelled);
            try
            {
                var proven = verify(Receipt.Parse(text));
                var json = JsonSerializer
                    .SerializeToNode(LedgerEntryDocument.Of(proven.Entry), JsonSerializerOptions.Web)!
                    .AsObject();
                (json["cluster"], json["epoch"], json["signers"]) = (
                    $"{proven.Cluster}",
                    proven.Epoch,
                    JsonSerializer.SerializeToNode(proven.Signers)
                );
                return CommandOutput.Done(["The receipt is valid.", .. proven.ToString().Split('\n')], json);
            }
            catch (InvalidDataException wrong)
            {
                return CommandOutput.Error(
                    ExitCode.Failure,
                    "invalid-receipt",
                    $"The receipt is not valid. {wrong.Message}"
                );
            }
        });
        return command;

        static Func<Receipt, VerifiedReceipt> VerifierOf(ClusterInfo trusted) => receipt => receipt.Verify(trusted);
    }

    private static Command CreateHistory(CommandContext context)
    {
        var name = new Argument<string>("name")
        {
            Description = "A key of the key-value store, or a grain such as Account.",
        };
        var key = new Argument<string?>("key") { Description = "The grain's key.", Arity = ArgumentArity.ZeroOrOne };
        var before = new Option<long?>("--before")
        {
            Description = "Only entries with a lower index.",
            HelpName = "index",
        };
        var limit = new Option<int>("--limit")
        {
            Description = "The most entries to list.",
            DefaultValueFactory = static _ => 20,
        };
        var receipts = new Option<DirectoryInfo?>("--receipts")
        {
            Description = "Save the receipt of each entry in this folder.",
            HelpName = "folder",
        };
        var command = new Command("history", "List the calls that changed a key or a grain, the newest first.")
        {
            name,
            key,
            before,
            limit,
            receipts,
        };
        context.SetAction(command, async (parse, cancelled) =>
        {
            var most = parse.GetValue(limit) is >= 1 and <= MaxHistoryEntries and var valid
                ? valid
                : throw new UsageException($"--limit must be 1 to {MaxHistoryEntries}.");
            var client = await context.ConnectAsync(parse, cancelled);
            var (ledger, end) = (new LedgerClient(client), parse.GetValue(before) ?? long.MaxValue);
            if (parse.GetValue(key) is null && !client.Cluster.Services.Contains(nameof(KeyValueStore)))
                throw new UsageException(
                    "This cluster has no key-value store. Name a grain and its key, such as: history Account alice"
                );
            var history = parse.GetValue(key) is { } grainKey
                ? ledger.GetGrainHistoryAsync(parse.GetRequiredValue(name), grainKey, end, cancelled)
                : ledger.GetKeyHistoryAsync(parse.GetRequiredValue(name), end, cancelled);
            var page = HistoryList.Of(await history.Take(most + 1).ToArrayAsync(cancelled), most);
            var first = (await ledger.GetRangeAsync(cancelled)).First;
            await context.OnAnsweredAsync();
            List<string> lines = [.. page.Entries.Select(Describe).DefaultIfEmpty("No retained call has changed it.")];
            if (page.Next is { } next)
                lines.Add($"  more: --before {next}");
            else if (first > 0)
                lines.Add($"  The entries before {first} are no longer retained.");
            if (parse.GetValue(receipts) is { } folder)
                await SaveReceiptsAsync(client, page.Entries, folder, context.Io, cancelled);
            if (page.Entries is [var newest, ..])
                lines.Add(
                    parse.GetValue(receipts) is { } saved
                        ? $"  The receipts are in {saved}."
                        : $"  Each has a receipt, such as: receipt {newest.Index}"
                );
            return CommandOutput.Done(lines, JsonSerializer.SerializeToNode(page, JsonSerializerOptions.Web)!.AsObject());
        });
        return command;
    }

    private static Command CreateAudit(CommandContext context)
    {
        var path = new Argument<DirectoryInfo>("folder")
        {
            Description = "Keeps the copy, and the checkpoint that is pinned.",
        };
        var follow = new Option<bool>("--follow", "-f") { Description = "Go on until Ctrl-C, also through outages." };
        var interval = CommandContext.IntervalOption("The seconds between two checks, with --follow.");
        var bodies = new Option<bool>("--bodies")
        {
            Description = "Also archive the calls and results that this key may read.",
        };
        var command = new Command("audit", "Copy the ledger, and check that it has only grown since the last time.")
        {
            path,
            follow,
            interval,
            bodies,
        };
        context.SetAction(command, async (parse, cancelled) =>
        {
            var (root, pause) = (parse.GetRequiredValue(path), CommandContext.IntervalOf(parse, interval));
            var client = await context.ConnectAsync(parse, cancelled);
            _ = new LedgerClient(client); // before anything is written
            root.Create();
            using var held = FileLock.TryAcquire(Path.Combine(root.FullName, "lock"))
                ?? throw new IOException($"Another audit uses {root}.");
            await context.OnAnsweredAsync();
            if (!parse.GetValue(follow))
                return await AuditAsync(client, root, context.Io, parse.GetValue(bodies), checksCopy: true, cancelled);
            try
            {
                var checkAt = context.Io.Time.GetUtcNow();
                for (var last = ""; ; await Task.Delay(pause, context.Io.Time, cancelled))
                {
                    var checksCopy = context.Io.Time.GetUtcNow() >= checkAt;
                    var result = await TryAuditAsync(
                        client,
                        root,
                        context.Io,
                        parse.GetValue(bodies),
                        checksCopy,
                        cancelled
                    );
                    if (checksCopy && result.ExitCode == ExitCode.Done)
                        checkAt = context.Io.Time.GetUtcNow().AddDays(1);
                    if (result.Text != last)
                        await result.WriteAsync(context.Io, context.Options.IsJson(parse));
                    last = result.Text;
                }
            }
            catch (OperationCanceledException) when (cancelled.IsCancellationRequested)
            {
                return CommandOutput.Written(ExitCode.Done);
            }
        });
        return command;
    }

    private static Command CreateErase(CommandContext context)
    {
        var index = IndexArgument();
        var command = new Command(
            "erase",
            "Erase a call and its result. Its receipts stay valid. Needs the role authority's key."
        )
        {
            index,
        };
        context.SetAction(command, async (parse, cancelled) =>
        {
            await new LedgerClient(await context.ConnectAsync(parse, cancelled)).EraseAsync(
                parse.GetValue(index),
                cancelled
            );
            return CommandOutput.Done(
                [$"The body of entry {parse.GetValue(index)} is erased."],
                new() { ["index"] = parse.GetValue(index) }
            );
        });
        return command;
    }

    private static Command CreateCompare(CommandContext context)
    {
        var files = new Argument<FileInfo[]>("files")
        {
            Description = "Two receipts, or checkpoints in folders of audits.",
            Arity = new(2, 2),
        };
        var cluster = ClusterOption();
        var command = new Command("compare", "Name the members that have signed two different roots for one size.")
        {
            files,
            cluster,
        };
        context.SetAction(command, async (parse, cancelled) =>
        {
            var trusted = await LoadTrustedAsync(context, parse, cluster, cancelled);
            var both = await Task.WhenAll(
                parse.GetRequiredValue(files).Select(one => ReadCheckpointAsync(one, trusted, cancelled))
            );
            if (Auditor.DescribeFork(both[0], both[1], trusted) is { } fork)
                throw new AuditFailedException(fork);
            var (small, large) = (both.Min(static one => one.Note.Size), both.Max(static one => one.Note.Size));
            return small == large
                ? CommandOutput.Done([$"Both have the same root for {small} entries."], new() { ["size"] = small })
                : throw new UsageException(
                    $"One is for {small} entries, and the other for {large}. Ask whoever has the larger one for the receipt of entry {small - 1}, or use 'verify --audit'."
                );
        });
        return command;
    }

    private static Command CreateKeys(CommandContext context)
    {
        var cluster = ClusterOption();
        var file = new Argument<FileInfo?>("receipt")
        {
            Description = "List the keys of this receipt's epoch. By default those of the cluster file's last one.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var command = new Command("keys", "List the members' keys as other verifiers of signed notes take them.")
        {
            file,
            cluster,
        };
        context.SetAction(command, async (parse, cancelled) =>
        {
            var epoch = await LoadTrustedAsync(context, parse, cluster, cancelled);
            if (parse.GetValue(file) is { } receipt)
                epoch = (await ReadCheckpointAsync(receipt, epoch, cancelled)).Verify(epoch).Epoch;
            string[] keys =
            [
                .. epoch.Membership.Replicas.Select(key => LedgerCheckpoint.FormatVerifierKey(epoch.Id, key)),
            ];
            var json = new JsonObject
            {
                ["epoch"] = epoch.Epoch,
                ["quorum"] = epoch.Cluster.Quorum,
                ["keys"] = JsonSerializer.SerializeToNode(keys),
            };
            return CommandOutput.Done([], json) with { Raw = Encoding.UTF8.GetBytes(string.Join('\n', keys) + '\n') };
        });
        return command;
    }

    private static async Task<CommandOutput> TryAuditAsync(
        PbftClient client,
        DirectoryInfo root,
        ConsoleIo io,
        bool archivesBodies,
        bool checksCopy,
        CancellationToken cancelled
    )
    {
        try
        {
            return await AuditAsync(client, root, io, archivesBodies, checksCopy, cancelled);
        }
        catch (PbftException outage)
            when (outage is PbftTimeoutException or PbftBusyException or PbftConnectionException)
        {
            return CommandOutput.Error(
                ExitCode.NoQuorum,
                outage.Code,
                "The cluster does not answer. The audit goes on when it does."
            );
        }
    }

    private static async Task<CommandOutput> AuditAsync(
        PbftClient client,
        DirectoryInfo root,
        ConsoleIo io,
        bool archivesBodies,
        bool checksCopy,
        CancellationToken cancelled
    )
    {
        var folder = await AuditFolder.OpenAsync(root.FullName, client.Cluster, cancelled);
        if (folder.Cluster.Id != client.Cluster.Id)
            throw new InvalidDataException(
                $"{root} has the ledger of the cluster {folder.Cluster.Id}, and this is {client.Cluster.Id}. A new or recovered cluster has a new ledger. Give it a new folder."
            );
        var auditor = new Auditor(client, folder, io);
        await auditor.CatchUpAsync(cancelled);
        if (archivesBodies)
            await auditor.ArchiveBodiesAsync(cancelled);
        // Last, so that a copy with old damage does not also fall behind the retention.
        if (checksCopy)
            folder.CheckAll(cancelled);
        if (folder.Pinned is not { Note: var note } pinned)
            return CommandOutput.Done(["The ledger is empty."], new() { ["size"] = 0 });
        var (epoch, signers) = pinned.Verify(folder.Cluster);
        return CommandOutput.Done(
            [
                $"The ledger has {note.Size} entries, and has only grown since this audit began. Its root is {NoteEncoding.ToBase64(note.Root)}, signed by {string.Join(", ", epoch.NamesOf(signers))}.",
            ],
            new()
            {
                ["size"] = note.Size,
                ["root"] = NoteEncoding.ToBase64(note.Root),
                ["epoch"] = epoch.Epoch,
                ["signers"] = JsonSerializer.SerializeToNode(epoch.NamesOf(signers)),
            }
        );
    }

    private static async Task SaveReceiptsAsync(
        PbftClient client,
        LedgerEntryDocument[] entries,
        DirectoryInfo folder,
        ConsoleIo io,
        CancellationToken cancelled
    )
    {
        folder.Create();
        foreach (var entry in entries)
        {
            io.ShowProgress($"the receipt of entry {entry.Index} ...");
            var file = new FileInfo(Path.Combine(folder.FullName, $"{entry.Index}.tlog-proof"));
            if (!file.Exists) // it may have a body that was erased since
                ReceiptOption.Save(await client.GetReceiptAsync(entry.Index, cancelled), file);
        }

        io.ShowProgress("");
    }

    private static string Describe(LedgerEntryDocument entry)
    {
        var call = entry.Call is null
            ? "(erased, or withheld from this key)"
            : $"{Shorten(entry.Call)} -> {Shorten(entry.Result!)}";
        return FormattableString.Invariant($"{entry.Index}  {entry.Time:u}  {entry.Client[..8]}  {call}");

        static string Shorten(string text) => text.Length <= MaxShownChars ? text : $"{text[..MaxShownChars]}...";
    }

    private static async Task<CertifiedCheckpoint> ReadCheckpointAsync(
        FileInfo file,
        ClusterInfo trusted,
        CancellationToken cancelled
    )
    {
        var text = await ReadAsync(file, cancelled);
        try
        {
            var checkpoint = Receipt.IsReceipt(text)
                ? Receipt.Parse(text).Checkpoint
                : await AuditFolder.ReadCheckpointAsync(file.FullName, cancelled);
            checkpoint.Verify(trusted);
            return checkpoint;
        }
        catch (InvalidDataException wrong)
        {
            throw new InvalidDataException($"{file} is not valid. {wrong.Message}", wrong);
        }
    }

    private static Task<string> ReadAsync(FileInfo file, CancellationToken cancelled) =>
        file is { Exists: true, Length: > MaxFileBytes }
            ? throw new InvalidDataException($"{file} is too long to be a receipt.")
            : File.ReadAllTextAsync(file.FullName, cancelled);

    private static Task<ClusterInfo> LoadTrustedAsync(
        CommandContext context,
        ParseResult parse,
        Option<FileInfo?> cluster,
        CancellationToken cancelled
    ) =>
        ClusterInfo.LoadAsync(
            parse.GetValue(cluster)?.FullName
                ?? Path.Combine(
                    context.Options.TargetOf(parse).Folder
                        ?? throw new UsageException(
                            $"Say which cluster you trust, with --cluster and its {ConfigFolder.Cluster}. For a local cluster, save that while it runs: "
                                + $"curl -o {ConfigFolder.Cluster} {new Uri(context.Options.EndpointOf(parse), ClusterInfo.Path)}"
                        ),
                    ConfigFolder.Cluster
                ),
            cancelled
        );

    private static Argument<long> IndexArgument() =>
        new("index") { Description = "The call's place in the ledger, as its answer or 'history' gave it." };

    private static Option<FileInfo?> ClusterOption() =>
        new("--cluster")
        {
            Description =
                $"A {ConfigFolder.Cluster} that you trust: the founding document, or a later one. By default that of --config.",
            HelpName = "file",
        };

    private static Option<DirectoryInfo?> AuditOption(string description) =>
        new("--audit") { Description = description, HelpName = "folder" };
}
