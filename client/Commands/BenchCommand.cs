using System.CommandLine;
using OrleansPbft.ClientConsole.Bench;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>bench: measures throughput and latency of a cluster.</summary>
internal static class BenchCommand
{
    private static readonly BenchOptions Defaults = new();

    public static Command Create(CommandContext context)
    {
        var clients = Number(
            "--clients",
            "How many clients, each with a session of its own and one request under way.",
            Defaults.Clients
        );
        var concurrency = new Option<int?>("--concurrency")
        {
            Description =
                "Measure this many callers of one client, whose calls share requests. It makes 1 the default of --clients and --bundle.",
            HelpName = "number",
        };
        var bundle = Number("--bundle", "How many operations one request has.", Defaults.Bundle);
        var payload = Number("--payload", "How many bytes a written value has.", Defaults.Payload);
        var reads = Number("--reads", "The percentage of operations that are reads.", Defaults.Reads);
        var ordered = new Option<bool>("--ordered")
        {
            Description = "Order reads like writes, and bundle them together.",
        };
        var keys = Number("--keys", "How many keys there are.", Defaults.Keys);
        var connections = Number("--connections", "How many connections the clients share.", Defaults.Connections);
        var duration = Seconds("--duration", "How long to measure.", Defaults.Duration);
        var warmup = Seconds("--warmup", "How long to run before the measurement.", Defaults.Warmup);
        var operations = new Option<long?>("--operations")
        {
            Description = "Measure this many operations instead of a time.",
        };
        var openLoop = new Option<bool>("--open-loop")
        {
            Description =
                "Begin requests at a fixed rate, even if earlier ones are unanswered, and report each client's share.",
        };
        var rate = new Option<string>("--rate")
        {
            Description =
                "How many requests an open loop begins in a second, of all clients together. 5x means five times the rate of closed loops.",
            HelpName = "number|5x",
            DefaultValueFactory = static _ => "5x",
        };
        var seed = new Option<ulong>("--seed")
        {
            Description = "The seed for the random operations.",
            DefaultValueFactory = static _ => Defaults.Seed,
        };
        var command = new Command("bench", "Measure throughput and latency under load.")
        {
            clients,
            concurrency,
            bundle,
            payload,
            reads,
            ordered,
            keys,
            connections,
            duration,
            warmup,
            operations,
            openLoop,
            rate,
            seed,
        };
        context.SetAction(command, async (parse, cancelled) =>
        {
            int OrOne(Option<int> option) =>
                parse.GetValue(concurrency) is not null && parse.GetResult(option) is { Implicit: true }
                    ? 1
                    : parse.GetValue(option);
            var options = new BenchOptions
            {
                Clients = OrOne(clients),
                Concurrency = parse.GetValue(concurrency) ?? 1,
                Bundle = OrOne(bundle),
                Payload = parse.GetValue(payload),
                Reads = parse.GetValue(reads),
                Ordered = parse.GetValue(ordered),
                Keys = parse.GetValue(keys),
                Connections = parse.GetValue(connections),
                Duration = Span(parse.GetValue(duration)),
                Warmup = Span(parse.GetValue(warmup)),
                Operations = parse.GetValue(operations),
                OpenLoop = parse.GetValue(openLoop) ? RateOf(parse.GetValue(rate)!) : null,
                Seed = parse.GetValue(seed),
            };
            var report = await BenchRun.RunAsync(
                context.Options.TargetOf(parse),
                options,
                context.Options.TimeoutOf(parse),
                context.Io,
                cancelled
            );
            return report.ToResult();
        });
        return command;
    }

    private static OpenLoopRate RateOf(string text) =>
        OpenLoopRate.TryParse(text, out var rate)
            ? rate.Value
            : throw new UsageException(
                $"--rate ('{text}') must be a number of requests in a second, such as 20000, or a multiple of what the cluster can do, such as 5x."
            );

    private static Option<int> Number(string name, string description, int value) =>
        new(name)
        {
            Description = description,
            HelpName = "number",
            DefaultValueFactory = _ => value,
        };

    private static Option<double> Seconds(string name, string description, TimeSpan value) =>
        new(name)
        {
            Description = description,
            HelpName = "seconds",
            DefaultValueFactory = _ => value.TotalSeconds,
        };

    private static TimeSpan Span(double seconds) =>
        // An invalid value, which BenchOptions refuses.
        double.IsFinite(seconds)
        && Math.Abs(seconds) < 1e9
            ? TimeSpan.FromSeconds(seconds)
            : TimeSpan.FromSeconds(-1);
}
