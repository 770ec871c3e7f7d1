namespace OrleansPbft.ClientConsole.Commands;

/// <summary>status: shows the status that each replica reports.</summary>
internal static class StatusCommand
{
    public static Command Create(CommandContext context)
    {
        var command = new Command("status", "Show the status of every replica, its events, its phases or its log.")
        {
            EventsCommand.Create(context),
            PhasesCommand.Create(context),
            LogCommand.Create(context),
            AccessCommands.CreateDashboard(context),
        };
        var watch = command.AddFlag("--watch", "Update it until Ctrl-C. Without a terminal, print each change.");
        var interval = command.AddInterval();
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var every = parse.GetInterval(interval);
            var target = context.Options.TargetOf(parse);
            // The status needs no key, but only a member's key can see the names of methods.
            var hasKey = target.Folder is not null && File.Exists(target.KeyPath);
            using var keys = hasKey ? target.CreateKeys() : null;
            if (parse.GetValue(watch))
            {
                var watching = new PollingView<StatusDocument>(
                    stop => target.FetchStatusAsync(keys, stop),
                    status => StatusView.Describe(status, context.Io),
                    status => StatusView.Parts(status, context.Io),
                    context.Io,
                    context.Options.IsJson(parse),
                    every
                );
                return await watching.RunAsync(cancelled);
            }

            var now = await target.FetchStatusAsync(keys, cancelled);
            context.Seen.Replicas = now.N;
            return StatusView.Describe(now, context.Io);
        });
    }
}
