using System.CommandLine;
using System.Text.Json.Nodes;
using OrleansPbft.ClientConsole.Demos;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>demo: plays guided scenarios on a real cluster.</summary>
internal static class DemoCommand
{
    public static Command Create(CommandContext context)
    {
        var name = new Argument<string?>("scenario")
        {
            Description = "The scenario. Without one, all are listed.",
            HelpName = "scenario",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var pause = new Option<bool>("--pause") { Description = "Wait for Enter between the steps, on a terminal." };
        var generals = new Option<int?>("--generals")
        {
            Description = "For 'generals': how many there are. The cluster is then simulated in this process.",
            HelpName = "number",
        };
        var traitors = new Option<int?>("--traitors")
        {
            Description = "For 'generals': how many of them are traitors. By default as many as the cluster tolerates.",
            HelpName = "number",
        };
        var seed = new Option<ulong?>("--seed")
        {
            Description = "With --generals: the seed of the simulation.",
            HelpName = "number",
        };
        name.CompletionSources.Add(static _ => DemoCatalog.Demos.Select(static demo => demo.Name));
        var command = new Command("demo", "Show how a cluster tolerates faults.")
        {
            name,
            pause,
            generals,
            traitors,
            seed,
        };
        context.SetAction(command, (parse, cancelled) =>
        {
            var chosen = parse.GetValue(name);
            var (n, t) = (parse.GetValue(generals), parse.GetValue(traitors));
            if (chosen is null)
                return Task.FromResult(List());
            var names = DemoCatalog.Demos.Select(static demo => demo.Name).ToArray();
            var demo = DemoCatalog.Find(chosen)
                ?? throw new UsageException(
                    $"'{chosen}' is not a scenario.{Spelling.Question(chosen, names)} The scenarios are {string.Join(", ", names)}."
                );
            if (demo is not GeneralsDemo && (n ?? t) is not null)
                throw new UsageException($"'demo {demo.Name}' has no generals. Leave out --generals and --traitors.");

            var isJson = context.Options.IsJson(parse);
            var pauses = parse.GetValue(pause);
            if (pauses && (isJson || !context.Io.ReadsTerminal))
                throw new UsageException("--pause works only on a terminal. Leave it out here.");
            var narrator = new Narrator(context.Io, isJson, pauses);
            if (n is { } number)
                return DemoRun.PlayAsync(
                    new SimulatedGeneralsDemo(number, t, parse.GetValue(seed)),
                    narrator,
                    cancelled
                );
            if (parse.GetValue(seed) is not null)
                throw new UsageException("--seed is for simulated generals. Give --generals too.");
            if (t < 0)
                throw new UsageException("--traitors must be 0 or more.");
            return DemoRun.PlayAsync(
                demo is GeneralsDemo ? new GeneralsDemo(t) : demo,
                context.Options.EndpointOf(parse),
                context.Options.TimeoutOf(parse),
                narrator,
                cancelled
            );
        });
        return command;
    }

    private static CommandOutput List()
    {
        var json = DemoCatalog.Demos.Select(static demo =>
            (JsonNode)
                new JsonObject
                {
                    ["name"] = demo.Name,
                    ["summary"] = demo.Summary,
                    ["point"] = demo.Point,
                }
        );
        return CommandOutput.Done(
            [
                .. DemoCatalog.Demos.Select(static demo => $"{demo.Name, -12} {demo.Summary}"),
                "To play one: client demo four-steps. All others need a silo that allows faults (Pbft:FaultInjection:Enabled).",
            ],
            new() { ["demos"] = new JsonArray([.. json]) }
        );
    }
}
