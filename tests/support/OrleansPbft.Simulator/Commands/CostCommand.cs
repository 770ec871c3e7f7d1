using System.CommandLine;
using OrleansPbft.Simulator.Costs;

namespace OrleansPbft.Simulator.Commands;

/// <summary>cost: measures what one request costs in a simulated cluster, and compares it with the formula.</summary>
internal static class CostCommand
{
    public static Command Create(CommandIo io)
    {
        var from = Number("--from", "The smallest n: 4 or more.", 4);
        var to = Number("--to", "The largest n: at most 64. n grows in steps of 3.", 31);
        var batch = new Option<string>("--batch")
        {
            Description = $"How many requests a batch has, 1 to {CostPlan.MaxBatchSize}. Several sizes are compared.",
            HelpName = "sizes",
            DefaultValueFactory = static _ => "1,8,64",
        };
        var requests = Number(
            "--requests",
            "How many requests to measure in each cluster, rounded up to whole batches.",
            128
        );
        var seed = new Option<ulong>("--seed")
        {
            Description = "The seed for random keys and values.",
            HelpName = "number",
            DefaultValueFactory = static _ => 1,
        };
        var svg = new Option<FileInfo?>("--svg") { Description = "Also write a plot to this file.", HelpName = "file" };
        var command = new Command("cost", "Count the messages and bytes for a request.")
        {
            from,
            to,
            batch,
            requests,
            seed,
            svg,
            io.Json,
        };
        io.SetAction(command, (parse, cancelled) =>
        {
            var options = new CostOptions
            {
                From = parse.GetValue(from),
                To = parse.GetValue(to),
                Batches = CostOptions.ReadBatches(parse.GetValue(batch)!),
                Requests = parse.GetValue(requests),
                Seed = parse.GetValue(seed),
            };
            var plans = options.Plans();
            return Task.Run(() => Measure(io, options, plans, parse.GetValue(svg), cancelled), CancellationToken.None);
        });
        return command;
    }

    private static CommandResult Measure(
        CommandIo io,
        CostOptions options,
        IReadOnlyList<CostPlan> plans,
        FileInfo? svg,
        CancellationToken cancelled
    )
    {
        var points = CostSweep.Run(plans, io, cancelled);
        if (svg is not null)
            File.WriteAllText(svg.FullName, CostPlot.Draw(points));
        return new CostReport(options, points).ToResult(io, svg?.ToString());
    }

    private static Option<int> Number(string name, string description, int value) =>
        new(name)
        {
            Description = description,
            HelpName = "number",
            DefaultValueFactory = _ => value,
        };
}
