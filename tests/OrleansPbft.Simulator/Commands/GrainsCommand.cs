using System.CommandLine;
using OrleansPbft.Simulator.Epochs;

namespace OrleansPbft.Simulator.Commands;

/// <summary>grains: runs replicated grains under faults and changes of epochs, and compares them with a model.</summary>
internal static class GrainsCommand
{
    public static Command Create(CommandIo io)
    {
        var seeds = new Option<string>("--seeds")
        {
            Description = "Run one seed, or a range of seeds.",
            HelpName = "first..last",
            DefaultValueFactory = static _ => "1..20",
        };
        var command = new Command("grains", "Check replicated grains with liars, crashes and epochs.") { seeds };
        io.SetAction(command, (parse, cancelled) =>
        {
            var (first, last) = SimulateOptions.ReadSeeds(parse.GetValue(seeds)!);
            return Task.Run(() => Run(io, first, last, cancelled), CancellationToken.None);
        });
        return command;
    }

    private static CommandResult Run(CommandIo io, ulong first, ulong last, CancellationToken cancelled)
    {
        var total = new EpochReport();
        var (runs, failures) = (0UL, 0UL);
        for (; runs <= last - first && !cancelled.IsCancellationRequested; runs++)
        {
            io.ShowProgress($"seed {first + runs}");
            try
            {
                total.Add(EpochRun.Execute(EpochPlan.DrawGrains(first + runs)));
            }
            catch (SimulationFailedException failure)
            {
                failures++;
                io.ShowProgress("");
                io.Errors.WriteLine(failure.InnerException is SimulationFailedException ? failure.Message : failure);
            }
        }

        io.ShowProgress("");
        return new(
            failures == 0 && !cancelled.IsCancellationRequested,
            $"{total}\n{runs - failures} passed, {failures} failed"
        );
    }
}
