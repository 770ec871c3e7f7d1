using System.CommandLine;
using OrleansPbft.Simulator.Epochs;
using OrleansPbft.Simulator.Retries;

namespace OrleansPbft.Simulator.Commands;

/// <summary>The commands that run replicated grains, with one seed after the other.</summary>
internal static class GrainCommands
{
    /// <summary>Runs grains under faults and changes of epochs, and compares them with a model.</summary>
    public static Command CreateGrains(CommandIo io)
    {
        var total = new EpochReport();
        return Create(
            new("grains", "Check replicated grains with liars, crashes and epochs."),
            io,
            seed => total.Add(EpochRun.Execute(EpochPlan.DrawGrains(seed))),
            total.ToString
        );
    }

    public static Command CreateRetries(CommandIo io)
    {
        List<KeyValuePair<RetryWitness, int>> counts = [];
        return Create(
            new("retries", "Check the books of users who repeat their payments."),
            io,
            seed => counts.AddRange(RetryRun.Execute(seed)),
            () =>
                string.Join(
                    ", ",
                    counts
                        .AggregateBy(static count => count.Key, 0, static (sum, count) => sum + count.Value)
                        .OrderBy(static total => total.Key)
                        .Select(static total => $"{total.Key} {total.Value}")
                )
        );
    }

    private static Command Create(Command command, CommandIo io, Action<ulong> run, Func<string> report)
    {
        var seeds = new Option<string>("--seeds")
        {
            Description = "Run one seed, or a range of seeds.",
            HelpName = "first..last",
            DefaultValueFactory = static _ => "1..20",
        };
        command.Add(seeds);
        io.SetAction(command, (parse, cancelled) =>
        {
            var (first, last) = SimulateOptions.ReadSeeds(parse.GetValue(seeds)!);
            return Task.Run(() => Run(io, first, last, run, report, cancelled), CancellationToken.None);
        });
        return command;
    }

    private static CommandResult Run(
        CommandIo io,
        ulong first,
        ulong last,
        Action<ulong> run,
        Func<string> report,
        CancellationToken cancelled
    )
    {
        var (runs, failures) = (0UL, 0UL);
        for (; runs <= last - first && !cancelled.IsCancellationRequested; runs++)
        {
            io.ShowProgress($"seed {first + runs}");
            try
            {
                run(first + runs);
            }
            catch (SimulationFailedException failure)
            {
                failures++;
                io.ShowProgress("");
                io.Errors.WriteLine(
                    failure.InnerException is null or SimulationFailedException ? failure.Message : failure
                );
            }
        }

        io.ShowProgress("");
        return new(
            failures == 0 && !cancelled.IsCancellationRequested,
            $"{report()}\n{runs - failures} passed, {failures} failed"
        );
    }
}
