using OrleansPbft.ClientConsole.Ledger;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>ledger: gets and verifies receipts, and audits the ledger (docs/guides/receipts.md).</summary>
internal static class LedgerCommands
{
    public const string TrustRetiredKeys = "--trust-retired-keys";

    private const int MaxHistoryEntries = 100_000;
    private const int MaxShownChars = 200;

    public static Command Create(CommandContext context) =>
        new("ledger", "Get and verify receipts, read the history, and audit.")
        {
            CreateReceipt(context),
            CreateVerify(context),
            CreateHistory(context),
            CreateFind(context),
            AuditCommand.Create(context),
            CreateErase(context),
            CreateCompare(context),
            CreateKeys(context),
        };

    private static Command CreateReceipt(CommandContext context)
    {
        var command = new Command("receipt", "Get the receipt of an earlier call.");
        var entry = AddIndex(command);
        var output = command.AddOption<FileInfo?>("--out", "file", "A new file for it. By default it is printed.");
        var audit = AddAudit(command, "Make it from the folder of an audit, without a network.");
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var index = parse.GetValue(entry);
            if (index < 0)
                throw new UsageException($"{index} is not an index. The ledger begins with entry 0.");
            Receipt receipt;
            string whyOmitted;
            if (parse.GetValue(audit) is { } path)
            {
                var folder = await AuditFolder.OpenAsync(path.FullName, cluster: null, cancelled);
                receipt = folder.GetReceipt(index);
                receipt.Verify(folder.Cluster, trustRetiredKeys: true);
                whyOmitted =
                    "the folder does not contain the call. 'ledger audit --bodies' archives the calls that its key may read.";
            }
            else
            {
                var client = await context.ConnectAsync(parse, cancelled);
                receipt = await client.GetReceiptAsync(index, cancelled);
                whyOmitted =
                    receipt.Body.IsEmpty && await new LedgerClient(client).IsErasedAsync(index, cancelled)
                        ? "that was erased."
                        : "this key may not read that. Use the caller's key, with --key or --config.";
            }

            if (receipt.Body.IsEmpty)
                await context.Io.Errors.WriteLineAsync(
                    $"This receipt does not say what was called, because {whyOmitted}",
                    CancellationToken.None
                );
            if (parse.GetValue(output) is not { } file)
                return CommandOutput.Bytes(Encoding.UTF8.GetBytes($"{receipt}"), new { receipt = $"{receipt}" });
            ReceiptOption.Save(receipt, file);
            return CommandOutput.Done([$"{file}: the receipt of entry {index}"], new { file = file.FullName });
        });
    }

    private static Command CreateVerify(CommandContext context)
    {
        var command = new Command("verify", "Check a receipt, and say what it proves. It needs no network and no key.");
        var file = command.AddArgument<FileInfo>("receipt", "The file with the receipt.");
        var cluster = AddCluster(command);
        var audit = AddAudit(command, "Trust the checkpoint that an audit has pinned, and the keys of its epoch.");
        var retired = AddTrustRetiredKeys(command);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            if (parse.Has(audit) && parse.Has(cluster))
                throw new UsageException("Give either --cluster or --audit.");
            Func<Receipt, bool, VerifiedReceipt> verify;
            if (parse.GetValue(audit) is { } path)
                verify = (await AuditFolder.OpenAsync(path.FullName, cluster: null, cancelled)).Verify;
            else
                verify = VerifierOf(await LoadTrustedAsync(context, parse, cluster, cancelled));
            var text = InputFile.ReadText(parse.GetRequiredValue(file).FullName, TextKind.Receipt);
            try
            {
                var proven = verify(Receipt.Parse(text), parse.GetValue(retired));
                return CommandOutput.Done(
                    ["The receipt is valid.", .. proven.ToString().Split('\n')],
                    LedgerEntryDocument.Of(proven.Entry),
                    new
                    {
                        cluster = $"{proven.Cluster}",
                        proven.Epoch,
                        proven.Signers,
                        signedCall = proven.Entry.Call?.SignedCall is { } signed ? ToJson(signed) : null,
                        history = proven.History is { } page ? HistoryCommands.ToJson(page) : (object?)null,
                    }
                );
            }
            catch (InvalidDataException wrong)
            {
                var message = $"The receipt is not valid. {wrong.Message}";
                return CommandOutput.Error(ExitCode.Failure, "invalid-receipt", message);
            }
        });

        static Func<Receipt, bool, VerifiedReceipt> VerifierOf(ClusterInfo trusted) =>
            (receipt, trustsRetired) => receipt.Verify(trusted, trustsRetired);
    }

    private static object ToJson(SignedCallInfo call) =>
        new
        {
            signer = $"{call.Signer}",
            call.Id,
            call.IsRead,
            call.Grain,
            call.Key,
            call.Method,
            call.Arguments,
            outcome = $"{call.Status}",
            call.Time,
            call.IsRepetition,
        };

    private static Command CreateHistory(CommandContext context)
    {
        var command = new Command("history", "List the calls that changed a key of the store, the newest first.");
        var key = command.AddArgument<string>("key", "A key of the key-value store.");
        var before = command.AddOption<long?>("--before", "index", "Only entries with a lower index.");
        var limit = command.AddOption("--limit", "number", "The most entries to list.", 20);
        var receipts = command.AddOption<DirectoryInfo?>("--receipts", "folder", "Save each entry's receipt there.");
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var count = parse.GetValue(limit);
            if (count is < 1 or > MaxHistoryEntries)
                throw new UsageException($"--limit must be 1 to {MaxHistoryEntries}, but is {count}.");
            var client = await context.ConnectAsync(parse, cancelled);
            var (ledger, end) = (new LedgerClient(client), parse.GetValue(before) ?? long.MaxValue);
            if (!client.Cluster.Services.Contains(nameof(KeyValueStore)))
                throw new UsageException(
                    "This cluster has no key-value store. For a grain, use: grains history Account alice"
                );
            var history = ledger.GetKeyHistoryAsync(parse.GetRequiredValue(key), end, cancelled);
            var page = HistoryList.Of(await history.Take(count + 1).ToArrayAsync(cancelled), count);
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
                        : $"  Each has a receipt, such as: ledger receipt {newest.Index}"
                );
            return CommandOutput.Done(lines, page);
        });
    }

    private static Command CreateFind(CommandContext context)
    {
        var command = new Command("find", "Find the call that an event, or an entry of a grain's history, comes from.");
        var transaction = command.AddArgument<string>(
            "transaction",
            "Such as 128.3 from 'grains history', or an event's position."
        );
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var text = parse.GetRequiredValue(transaction);
            if (!EventPosition.TryParse(text, out var position) && !EventPosition.TryParse($"{text}.0", out position))
                throw new UsageException(
                    "Give a transaction such as 128.3, or the position of an event such as 128.3.0."
                );
            var ledger = new LedgerClient(await context.ConnectAsync(parse, cancelled));
            return await ledger.FindAsync(position.Sequence, position.Operation, cancelled) is { } index
                ? CommandOutput.Done([$"ledger entry {index}"], new { index })
                : CommandOutput.Error(ExitCode.NotFound, "not-found", "The ledger retains no entry of this call.");
        });
    }

    private static Command CreateErase(CommandContext context)
    {
        var command = new Command(
            "erase",
            "Erase a call and its result. Its receipts stay valid. Needs the key of the caller's role authority."
        );
        var entry = AddIndex(command);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var index = parse.GetValue(entry);
            await new LedgerClient(await context.ConnectAsync(parse, cancelled)).EraseAsync(index, cancelled);
            return CommandOutput.Done([$"The body of entry {index} is erased."], new { index });
        });
    }

    private static Command CreateCompare(CommandContext context)
    {
        var command = new Command("compare", "Name the members that have signed two different roots for one size.");
        var files = command.AddArgument<FileInfo[]>("files", "Two receipts, or checkpoints in folders of audits.");
        files.Arity = new(2, 2);
        var cluster = AddCluster(command);
        var retired = AddTrustRetiredKeys(command);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var trusted = await LoadTrustedAsync(context, parse, cluster, cancelled);
            var both = Array.ConvertAll(parse.GetRequiredValue(files), file =>
                ReadCheckpoint(file, trusted, parse.GetValue(retired))
            );
            if (Auditor.DescribeFork(both[0], both[1], trusted) is { } fork)
                throw new AuditFailedException(fork);
            var (small, large) = (
                both.Min(static checkpoint => checkpoint.Note.Size),
                both.Max(static checkpoint => checkpoint.Note.Size)
            );
            return small == large
                ? CommandOutput.Done([$"Both have the same root for {small} entries."], new { size = small })
                : throw new UsageException(
                    $"One is for {small} entries, and the other for {large}. Ask whoever has the larger one for the receipt of entry {small - 1}, or use 'ledger verify --audit'."
                );
        });
    }

    private static Command CreateKeys(CommandContext context)
    {
        var command = new Command(
            "keys",
            "List the members' keys in the format that other verifiers of signed notes accept."
        );
        var file = command.AddOptionalArgument<FileInfo>(
            "receipt",
            "List the keys of this receipt's epoch. By default those of the cluster file's last one."
        );
        var cluster = AddCluster(command);
        var retired = AddTrustRetiredKeys(command);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var epoch = await LoadTrustedAsync(context, parse, cluster, cancelled);
            if (parse.GetValue(file) is { } receipt)
                epoch = ReadCheckpoint(receipt, epoch, parse.GetValue(retired)).Verify(epoch).Epoch;
            var keys = epoch.Membership.Replicas.Select(key => LedgerCheckpoint.FormatVerifierKey(epoch.Id, key));
            var text = Encoding.UTF8.GetBytes(string.Join('\n', keys) + '\n');
            return CommandOutput.Bytes(
                text,
                new
                {
                    epoch.Epoch,
                    epoch.Size.Quorum,
                    keys,
                }
            );
        });
    }

    private static async Task SaveReceiptsAsync(
        PbftClient client,
        LedgerEntryDocument[] entries,
        DirectoryInfo folder,
        ConsoleIo io,
        CancellationToken cancelled
    )
    {
        PrivateFiles.CreateDirectory(folder.FullName);
        foreach (var entry in entries)
        {
            io.ShowProgress($"the receipt of entry {entry.Index} ...");
            var file = new FileInfo(Path.Combine(folder.FullName, $"{entry.Index}.tlog-proof"));
            // Never overwrite a receipt. It may hold a call and a result that the ledger has since erased.
            if (!file.Exists)
                ReceiptOption.Save(await client.GetReceiptAsync(entry.Index, cancelled), file);
        }

        io.ShowProgress("");
    }

    private static string Describe(LedgerEntryDocument entry)
    {
        var call = entry.Call is null ? "(erased)" : $"{Shorten(entry.Call)} -> {Shorten(entry.Result!)}";
        return FormattableString.Invariant($"{entry.Index}  {entry.Time:u}  {entry.Client[..8]}  {call}");

        static string Shorten(string text) => text.Length <= MaxShownChars ? text : $"{text[..MaxShownChars]}...";
    }

    private static CertifiedCheckpoint ReadCheckpoint(FileInfo file, ClusterInfo trusted, bool trustRetiredKeys)
    {
        var text = InputFile.ReadText(file.FullName, TextKind.Receipt);
        try
        {
            var checkpoint = Receipt.IsReceipt(text)
                ? Receipt.Parse(text).Checkpoint
                : AuditFolder.ReadCheckpoint(file.FullName);
            var (epoch, signers) = checkpoint.Verify(trusted);
            if (!trustRetiredKeys)
                trusted.RequireCurrentKeys(epoch, signers);
            return checkpoint;
        }
        catch (InvalidDataException wrong)
        {
            throw new InvalidDataException($"{file} is not valid. {wrong.Message}", wrong);
        }
    }

    private static Task<ClusterInfo> LoadTrustedAsync(
        CommandContext context,
        ParseResult parse,
        Option<FileInfo?> cluster,
        CancellationToken cancelled
    )
    {
        if (parse.GetValue(cluster) is { } file)
            return ClusterInfo.LoadAsync(file.FullName, cancelled);
        if (context.Options.TargetOf(parse).Folder is { } folder)
            return ClusterInfo.LoadAsync(Path.Combine(folder, ConfigFolder.Cluster), cancelled);
        throw new UsageException(
            $"Say which cluster you trust, with --cluster and its {ConfigFolder.Cluster}. For a local cluster, save that while it runs: "
                + $"curl -o {ConfigFolder.Cluster} {new Uri(context.Options.EndpointOf(parse), ClusterInfo.Path)}"
        );
    }

    private static Argument<long> AddIndex(Command command) =>
        command.AddArgument<long>("index", "The call's index in the ledger.");

    private static Option<FileInfo?> AddCluster(Command command) =>
        command.AddOption<FileInfo?>(
            "--cluster",
            "file",
            $"The newest {ConfigFolder.Cluster}, from a source that you trust. By default that of --config."
        );

    private static Option<bool> AddTrustRetiredKeys(Command command) =>
        command.AddFlag(
            TrustRetiredKeys,
            "Accept the signatures of keys that were retired since. For your own archive."
        );

    private static Option<DirectoryInfo?> AddAudit(Command command, string description) =>
        command.AddOption<DirectoryInfo?>("--audit", "folder", description);
}
