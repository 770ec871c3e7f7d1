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
            if (context.Options.CircleOf(parse) is { } folder)
                return await ShowAsync(
                    stop => context.FetchCircleStatusAsync(folder, stop),
                    CircleView.Describe,
                    CircleView.Parts
                );
            var target = context.Options.TargetOf(parse);
            // The status needs no key, but only a member's key can see the names of methods.
            var hasKey = target.Folder is not null && File.Exists(target.KeyPath);
            using var keys = hasKey ? target.CreateKeys() : null;
            return await ShowAsync(FetchAsync, StatusView.Describe, StatusView.Parts);

            async Task<StatusDocument> FetchAsync(CancellationToken stop)
            {
                var status = await target.FetchStatusAsync(keys, stop);
                context.Seen.Replicas = status.N;
                return status;
            }

            async Task<CommandOutput> ShowAsync<T>(
                Func<CancellationToken, Task<T>> fetch,
                Func<T, ConsoleIo, CommandOutput> describe,
                Func<T, ConsoleIo, IEnumerable<IRenderable>> draw
            )
                where T : class
            {
                var io = context.Io;
                if (!parse.GetValue(watch))
                    return describe(await fetch(cancelled), io);
                var isJson = context.Options.IsJson(parse);
                var watching = new PollingView<T>(
                    fetch,
                    now => describe(now, io),
                    now => draw(now, io),
                    io,
                    isJson,
                    every
                );
                return await watching.RunAsync(cancelled);
            }
        });
    }
}
