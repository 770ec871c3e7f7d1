using System.CommandLine;
using OrleansPbft.Client;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>status: shows the status that each replica reports.</summary>
internal static class StatusCommand
{
    public static Command Create(CommandContext context)
    {
        var watch = new Option<bool>("--watch")
        {
            Description = "Keep the status up to date until Ctrl-C. Without a terminal, print it whenever it changes.",
        };
        var interval = CommandContext.IntervalOption("With --watch: how many seconds to wait between updates.");
        var command = new Command("status", "Show the status of every replica.") { watch, interval };
        context.SetAction(command, async (parse, cancelled) =>
        {
            var every = CommandContext.IntervalOf(parse, interval);
            var target = context.Options.TargetOf(parse);
            if (parse.GetValue(watch))
            {
                var watching = new PollingView<StatusDocument>(
                    target.FetchStatusAsync,
                    status => StatusView.Describe(status, context.Io),
                    status => StatusView.Parts(status, context.Io),
                    context.Io,
                    context.Options.IsJson(parse),
                    every
                );
                return await watching.RunAsync(cancelled);
            }

            var now = await target.FetchStatusAsync(cancelled);
            context.Seen.Replicas = now.N;
            return StatusView.Describe(now, context.Io);
        });
        return command;
    }
}
