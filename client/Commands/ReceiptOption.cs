namespace OrleansPbft.ClientConsole.Commands;

/// <summary>
/// Implements --receipt for all commands that make a single call. Also adds the call's index in the ledger to the
/// output.
/// </summary>
internal sealed class ReceiptOption
{
    private ReceiptClient? _client; // the client of the running command

    public Option<FileInfo?> Option { get; } =
        new("--receipt")
        {
            Description = "Save the call's receipt in a new file. A read is then ordered.",
            HelpName = "file",
        };

    /// <summary>Writes a receipt to a new file, which only its owner can read.</summary>
    /// <exception cref="IOException">The file already exists, or cannot be written.</exception>
    public static void Save(Receipt receipt, FileInfo path)
    {
        RequireNew(path);
        using var file = PrivateFiles.Create(path.FullName);
        file.Write(Encoding.UTF8.GetBytes(receipt.ToString()));
        file.Flush();
        FileSync.Flush(file.SafeFileHandle, path.FullName);
    }

    /// <summary>Returns the client through which the command must make its call.</summary>
    /// <exception cref="NotSupportedException">A receipt is wanted, and the cluster keeps no ledger.</exception>
    public IPbftClient Track(IPbftClient client, ParseResult parse)
    {
        if (parse.GetValue(Option) is not { } file)
            return _client = new(client, ordersReads: false);
        if (client is CircleHostClient)
            throw new UsageException("A private call has no receipt, so leave out --receipt. A disclosure has one.");
        RequireNew(file);
        return _client = client.WithReceipt();
    }

    /// <summary>
    /// Adds the ledger index to the output, and saves the receipt. This also applies to a refused call that the ledger
    /// has recorded.
    /// </summary>
    public async Task<CommandOutput> CompleteAsync(CommandOutput result, ParseResult parse, CancellationToken cancelled)
    {
        if (Interlocked.Exchange(ref _client, null) is not { IsAnswered: true } client)
            return result;
        if (client.LedgerIndex is not { } index)
            return parse.GetValue(Option) is null ? result : Fail(ReceiptClient.Unrecorded);
        result = result.WithMember("ledgerIndex", index);
        if (parse.GetValue(Option) is not { } file)
            return result.WithLine($"  ledger entry {index}");
        try
        {
            Save(await ((IPbftClient)client).GetReceiptAsync(index, cancelled), file);
            result = result.WithMember("receipt", file.FullName);
            return result.WithLine($"  ledger entry {index}, whose receipt is in {file}");
        }
        catch (Exception failure)
            when (failure is PbftException or IOException or UnauthorizedAccessException or OperationCanceledException)
        {
            return Fail(
                $"The call was executed, so do not repeat it. But its receipt was not saved. {failure.Message} To get it later: ledger receipt {index}"
            );
        }

        CommandOutput Fail(string problem)
        {
            var explained = result.WithMember("receiptProblem", problem).WithLine(problem);
            return explained with { ExitCode = ExitCode.Failure, Raw = null };
        }
    }

    public static void RequireNew(FileInfo file)
    {
        if (Path.Exists(file.FullName))
            throw new IOException($"{file} exists already. Nothing is overwritten.");
        if (!Directory.Exists(file.DirectoryName))
            throw new IOException($"There is no folder {file.DirectoryName}.");
    }
}
