using OrleansPbft.ClientConsole.Demos;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>demo: plays guided scenarios on a real cluster.</summary>
internal static class DemoCommand
{
    public static Command Create(CommandContext context)
    {
        var names = DemoCatalog.Demos.Select(static demo => demo.Name).ToArray();
        var command = new Command("demo", "Show how a cluster tolerates faults.");
        var name = command.AddOptionalArgument<string>("scenario", "The scenario. Without one, all are listed.");
        var pause = command.AddFlag("--pause", "Wait for Enter between the steps, on a terminal.");
        var traitors = command.AddOption<int?>(
            "--traitors",
            "number",
            "For 'generals': how many of them are traitors. By default as many as the cluster tolerates."
        );
        name.CompletionSources.Add(names);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            if (parse.GetValue(name) is not { } chosen)
                return List();
            var demo = DemoCatalog.Find(chosen)
                ?? throw new UsageException(
                    $"'{chosen}' is not a scenario.{Spelling.Question(chosen, names)} The scenarios are {string.Join(", ", names)}."
                );
            if (demo is not GeneralsDemo && parse.Has(traitors))
                throw new UsageException($"'demo {demo.Name}' has no generals. Leave out --traitors.");
            if (parse.GetValue(traitors) < 0)
                throw new UsageException("--traitors must be 0 or more.");
            var (isJson, pauses) = (context.Options.IsJson(parse), parse.GetValue(pause));
            if (pauses && (isJson || !context.Io.ReadsTerminal))
                throw new UsageException("--pause works only on a terminal. Leave it out here.");
            return await DemoRun.PlayAsync(
                demo is GeneralsDemo ? new GeneralsDemo(parse.GetValue(traitors)) : demo,
                context.Options.EndpointOf(parse),
                context.Options.TimeoutOf(parse),
                new Narrator(context.Io, isJson, pauses, cancelled),
                cancelled
            );
        });
    }

    private static CommandOutput List() =>
        CommandOutput.Done(
            [
                .. DemoCatalog.Demos.Select(static demo => $"{demo.Name, -12} {demo.Summary}"),
                "All but four-steps need a silo with fault injection (Pbft:FaultInjection:Enabled).",
                $"To play one: {LaunchCommands.Console} demo four-steps",
            ],
            new
            {
                demos = DemoCatalog.Demos.Select(static demo => new
                {
                    demo.Name,
                    demo.Summary,
                    demo.Point,
                }),
            }
        );
}
