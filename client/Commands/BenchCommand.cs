using OrleansPbft.ClientConsole.Bench;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>bench: measures throughput and latency of a cluster.</summary>
internal static class BenchCommand
{
    public static Command Create(CommandContext context)
    {
        var defaults = new BenchOptions();
        var command = new Command("bench", "Measure throughput and latency under load.");
        var clients = AddNumber("--clients", "How many clients, each with one request in flight.", defaults.Clients);
        var concurrency = command.AddOption<int?>(
            "--concurrency",
            "number",
            "Measure this many callers of one client, whose calls share requests. It makes 1 the default of --clients and --bundle."
        );
        var bundle = AddNumber("--bundle", "The number of operations in each request.", defaults.Bundle);
        var payload = AddNumber("--payload", "The size of each written value, in bytes.", defaults.Payload);
        var reads = AddNumber("--reads", "The percentage of operations that are reads.", defaults.Reads);
        var ordered = command.AddFlag("--ordered", "Order reads like writes, and bundle them together.");
        var keys = AddNumber("--keys", "The number of distinct keys.", defaults.Keys);
        var connections = AddNumber("--connections", "How many connections the clients share.", defaults.Connections);
        var duration = AddSeconds("--duration", "How long to measure.", defaults.Duration);
        var warmup = AddSeconds("--warmup", "How long to run before the measurement.", defaults.Warmup);
        var operations = command.AddOption<long?>("--operations", "number", "Measure this many, instead of a time.");
        var seed = command.AddOption("--seed", "number", "The seed for the random operations.", defaults.Seed);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var hasCallers = parse.Has(concurrency);
            var options = new BenchOptions
            {
                Clients = hasCallers && !parse.Has(clients) ? 1 : parse.GetValue(clients),
                Concurrency = parse.GetValue(concurrency) ?? 1,
                Bundle = hasCallers && !parse.Has(bundle) ? 1 : parse.GetValue(bundle),
                Payload = parse.GetValue(payload),
                Reads = parse.GetValue(reads),
                Ordered = parse.GetValue(ordered),
                Keys = parse.GetValue(keys),
                Connections = parse.GetValue(connections),
                Duration = ToTimeSpan(parse.GetValue(duration)),
                Warmup = ToTimeSpan(parse.GetValue(warmup)),
                Operations = parse.GetValue(operations),
                Seed = parse.GetValue(seed),
            };
            var (target, timeout) = (context.Options.TargetOf(parse), context.Options.TimeoutOf(parse));
            var report = await BenchRun.RunAsync(target, options, timeout, context.Io, cancelled);
            return report.ToResult();
        });

        Option<int> AddNumber(string name, string description, int byDefault) =>
            command.AddOption(name, "number", description, byDefault);

        Option<double> AddSeconds(string name, string description, TimeSpan byDefault) =>
            command.AddOption(name, "seconds", description, byDefault.TotalSeconds);
    }

    /// <summary>Turns NaN and huge numbers into a negative time, which <see cref="BenchOptions"/> refuses.</summary>
    private static TimeSpan ToTimeSpan(double seconds) => TimeSpan.FromSeconds(Math.Abs(seconds) < 1e9 ? seconds : -1);
}
