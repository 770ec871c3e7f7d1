using System.CommandLine;
using OrleansPbft.Client;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>Gives commands the session and the console, and runs them all in the same way.</summary>
internal sealed class CommandContext(ConsoleSession session, ConsoleIo io)
{
    private static readonly TimeSpan CompletionTimeout = TimeSpan.FromSeconds(1);

    // The current command's notice about a request without an answer, and what ends it.
    private Task _notice = Task.CompletedTask;
    private CancellationTokenSource? _answering;

    public GlobalOptions Options { get; } = new();

    public ReceiptOption Receipt { get; } = new();

    public ConsoleIo Io => io;

    /// <summary>Keys and replicas that were seen so far.</summary>
    public SeenNames Seen { get; } = new();

    /// <summary>
    /// Gets a client for the cluster that the command line names. If the command then waits for an answer, the user sees
    /// why.
    /// </summary>
    public async Task<PbftClient> ConnectAsync(ParseResult parse, CancellationToken cancellationToken)
    {
        var target = Options.TargetOf(parse);
        var client = await session.ConnectAsync(target, Options.TimeoutOf(parse), cancellationToken);
        _notice = WaitNotice.ShowAsync(target, io, _answering?.Token ?? default);
        Seen.Replicas = client.Cluster.Cluster.Replicas;
        return client;
    }

    /// <summary>
    /// The replicated grains of the cluster, to complete words. The prompt asks for them when they are first needed.
    /// </summary>
    public IEnumerable<GrainContract> KnownGrains()
    {
        // The prompt completes words while it reads a line, and cannot await. It waits for a second at most.
        if (Seen.Grains is null && Options.OfPrompt is { } prompt)
            Seen.Grains = Task.Run(() => AskAsync(prompt)).GetAwaiter().GetResult();
        return Seen.Grains ?? [];

        async Task<GrainContract[]?> AskAsync(ParseResult parse)
        {
            using var completion = new CancellationTokenSource(CompletionTimeout);
            try
            {
                var client = await session.ConnectAsync(
                    Options.TargetOf(parse),
                    Options.TimeoutOf(parse),
                    completion.Token
                );
                return client.Cluster.Services.Contains(GrainCall.Service)
                    ? await new GrainClient(client).DescribeAsync(completion.Token)
                    : [];
            }
            catch (Exception failure) when (Failures.Describe(failure) is not null) // the next command says what is wrong
            {
                return null;
            }
        }
    }

    /// <summary>Gets a client for the key-value store of that cluster.</summary>
    public async Task<KeyValueClient> ConnectToStoreAsync(ParseResult parse, CancellationToken cancellationToken) =>
        new(Receipt.Track(await ConnectAsync(parse, cancellationToken), parse));

    /// <summary>Gets a client for the replicated grains of that cluster.</summary>
    /// <exception cref="UsageException">It has none.</exception>
    public async Task<GrainClient> ConnectToGrainsAsync(ParseResult parse, CancellationToken cancellationToken)
    {
        var client = await ConnectAsync(parse, cancellationToken);
        return client.Cluster.Services.Contains(GrainCall.Service)
            ? new(client)
            : throw new UsageException("This cluster has no replicated grains. See docs/guides/grains.md.");
    }

    /// <summary>Ends the notice about a request without an answer, for a command that goes on after its first answer.</summary>
    public Task OnAnsweredAsync() => _answering?.CancelAsync() ?? Task.CompletedTask;

    /// <summary>Makes the option for the interval of a command that watches.</summary>
    public static Option<double> IntervalOption(string description) =>
        new("--interval")
        {
            Description = description,
            HelpName = "seconds",
            DefaultValueFactory = static _ => 1,
        };

    /// <summary>Reads that option.</summary>
    /// <exception cref="UsageException">The time is out of range.</exception>
    public static TimeSpan IntervalOf(ParseResult parse, Option<double> interval) =>
        parse.GetValue(interval) is var seconds and >= 0.1 and <= 3600
            ? TimeSpan.FromSeconds(seconds)
            : throw new UsageException("--interval must be 0.1 to 3600 seconds.");

    /// <summary>Sets what a command does. Its result or exception is written, and becomes the exit code.</summary>
    public void SetAction(Command command, Func<ParseResult, CancellationToken, Task<CommandOutput>> run) =>
        command.SetAction(
            async (parse, cancellationToken) =>
            {
                var result = await ResultOf(run, parse, cancellationToken);
                result = await Receipt.CompleteAsync(result, parse, cancellationToken);
                await result.WriteAsync(io, Options.IsJson(parse));
                return result.ExitCode;
            }
        );

    private async Task<CommandOutput> ResultOf(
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
