namespace OrleansPbft.ClientConsole.Commands;

/// <summary>
/// Gives commands the connection to the cluster and the console's input and output, and runs them all in the same way.
/// </summary>
internal sealed class CommandContext(ConsoleSession session, ConsoleIo io)
{
    private static readonly TimeSpan CompletionTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxAgeOfContracts = TimeSpan.FromMilliseconds(250);

    private (IPbftClient? Client, long At) _described;

    // The WaitNotice of the running command, and the source that cancels it.
    private Task _notice = Task.CompletedTask;
    private CancellationTokenSource? _answering;

    public GlobalOptions Options { get; } = new();

    public ReceiptOption Receipt { get; } = new();

    public ConsoleIo Io => io;

    /// <summary>The store keys, replica ids and grain types that earlier commands have seen, for tab completion.</summary>
    public SeenNames Seen { get; } = new();

    /// <summary>
    /// Connects to the cluster that the command line names, and starts the <see cref="WaitNotice"/>, which tells the
    /// user why an answer is late.
    /// </summary>
    public async Task<PbftClient> ConnectAsync(ParseResult parse, CancellationToken cancellationToken)
    {
        var target = Options.TargetOf(parse);
        var client = await session.ConnectAsync(target, Options.TimeoutOf(parse), cancellationToken);
        _notice = WaitNotice.ShowAsync(target, io, _answering?.Token ?? default);
        Seen.Replicas = client.Cluster.Size.Replicas;
        return client;
    }

    /// <summary>Returns the cluster's grain types for tab completion. At the prompt, they are fetched on first use.</summary>
    public IEnumerable<GrainContract> KnownGrains()
    {
        // The prompt completes words while it reads a line, and cannot await. It waits for a second at most.
        if (Seen.Grains is null && Options.OfPrompt is { } prompt)
            Seen.Grains = Task.Run(() => FetchAsync(prompt)).GetAwaiter().GetResult();
        return Seen.Grains ?? [];

        async Task<GrainContract[]?> FetchAsync(ParseResult parse)
        {
            using var completion = new CancellationTokenSource(CompletionTimeout);
            try
            {
                if (Options.CircleOf(parse) is { } folder)
                    return await new GrainClient(
                        await session.ConnectToHostAsync(folder, completion.Token)
                    ).DescribeAsync(completion.Token);
                var (target, timeout) = (Options.TargetOf(parse), Options.TimeoutOf(parse));
                var client = await session.ConnectAsync(target, timeout, completion.Token);
                return client.Cluster.Services.Contains(GrainCall.Service)
                    ? await new GrainClient(client).DescribeAsync(completion.Token)
                    : [];
            }
            catch (Exception failure) when (Failures.Describe(failure) is not null) // the next command reports it
            {
                return null;
            }
        }
    }

    /// <summary>Connects to the key-value store of the cluster that the command line names.</summary>
    public async Task<KeyValueClient> ConnectToStoreAsync(ParseResult parse, CancellationToken cancellationToken) =>
        new(Receipt.Track(await ConnectAsync(parse, cancellationToken), parse));

    /// <summary>Connects to the replicated grains of the cluster or the circle that the command line names.</summary>
    /// <exception cref="UsageException">The cluster has no replicated grains.</exception>
    /// <exception cref="PbftOperationException">The command reads a grain type that the cluster lacks.</exception>
    public async Task<GrainClient> ConnectToGrainsAsync(ParseResult parse, CancellationToken cancellationToken)
    {
        IPbftClient client = Options.CircleOf(parse) is { } folder
            ? await session.ConnectToHostAsync(folder, cancellationToken)
            : await ConnectAsync(parse, cancellationToken);
        if (client.Cluster?.Services.Contains(GrainCall.Service) == false)
            throw new UsageException("This cluster has no replicated grains. See 'pbft docs grains'.");
        var grains = new GrainClient(client);
        if (
            // call and load check the type together with the method
            parse.CommandResult.Command
                is { Name: not ("call" or "load"), Arguments: [Argument<string> { Name: "grain" } argument, ..] }
            && parse.GetValue(argument) is { } type
            && await DescribeAsync(grains, cancellationToken) is var known
            && !Array.Exists(known, grain => grain.Name == type)
        )
            GrainClient.RefuseUnlessStream(type, CircleView.HintFor(client, known));
        return grains;
    }

    /// <summary>Asks the host in a folder for the status of its circle.</summary>
    public async Task<CircleStatusDocument> FetchCircleStatusAsync(
        string folder,
        CancellationToken cancellationToken
    ) => await (await session.ConnectToHostAsync(folder, cancellationToken)).GetStatusAsync(cancellationToken);

    /// <summary>Describes the grains. The lines of a script share one description, but soon notice an upgrade.</summary>
    public async Task<GrainContract[]> DescribeAsync(GrainClient grains, CancellationToken cancellationToken)
    {
        if (_described.Client != grains.Client || io.Time.GetElapsedTime(_described.At) > MaxAgeOfContracts)
        {
            Seen.Grains = await grains.DescribeAsync(cancellationToken);
            _described = (grains.Client, io.Time.GetTimestamp());
        }

        return Seen.Grains!;
    }

    /// <summary>Ends the <see cref="WaitNotice"/>, for a command that continues after its first answer.</summary>
    public Task OnAnsweredAsync() => _answering?.CancelAsync() ?? Task.CompletedTask;

    /// <summary>
    /// Sets the action of a command, and returns the command. The action's output or exception determines the exit
    /// code.
    /// </summary>
    public Command WithAction(Command command, Func<ParseResult, CancellationToken, Task<CommandOutput>> run)
    {
        command.SetAction(
            async (parse, cancellationToken) =>
            {
                var output = await RunAsync(run, parse, cancellationToken);
                output = await Receipt.CompleteAsync(output, parse, cancellationToken);
                await output.WriteAsync(io, Options.IsJson(parse));
                return output.ExitCode;
            }
        );
        return command;
    }

    /// <summary>Sets a synchronous action of a command, and returns the command.</summary>
    public Command WithAction(Command command, Func<ParseResult, CommandOutput> run) =>
        WithAction(command, (parse, _) => Task.FromResult(run(parse)));

    private async Task<CommandOutput> RunAsync(
        Func<ParseResult, CancellationToken, Task<CommandOutput>> run,
        ParseResult parse,
        CancellationToken cancellationToken
    )
    {
        using var answered = new CancellationTokenSource();
        _answering = answered;
        try
        {
            return await run(parse, cancellationToken);
        }
        catch (Exception failure)
        {
            if (failure is PbftConnectionException)
                await session.DisconnectAsync(); // the next command connects again
            if (Failures.Describe(failure) is { } result)
                return result;
            throw;
        }
        finally
        {
            await answered.CancelAsync();
            await _notice;
            _answering = null;
        }
    }
}
