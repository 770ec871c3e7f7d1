using System.CommandLine;
using System.Text.Json.Nodes;
using OrleansPbft.ClientConsole.Demos;

namespace OrleansPbft.ClientConsole.Verbs;

/// <summary>demo: plays guided scenarios on a real cluster.</summary>
internal static class DemoVerb
{
    public static Command Create(VerbContext context)
    {
        var name = new Argument<string?>("scenario")
        {
            Description = "The scenario. Without one, all are listed.",
            HelpName = "scenario",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var pause = new Option<bool>("--pause") { Description = "Wait for Enter between the steps, on a terminal." };
        var traitors = new Option<int?>("--traitors")
        {
            Description = "For 'generals': how many of them are traitors. By default as many as the cluster tolerates.",
            HelpName = "number",
        };
        name.CompletionSources.Add(static _ => DemoCatalog.Demos.Select(static demo => demo.Name));
        var verb = new Command("demo", "Show how a cluster tolerates faults.") { name, pause, traitors };
        context.SetAction(verb, (parse, cancelled) =>
        {
            var chosen = parse.GetValue(name);
            var t = parse.GetValue(traitors);
            if (chosen is null)
                return Task.FromResult(List());
            var names = DemoCatalog.Demos.Select(static demo => demo.Name).ToArray();
            var demo = DemoCatalog.Find(chosen)
                ?? throw new UsageException(
                    $"'{chosen}' is not a scenario.{Spelling.Question(chosen, names)} The scenarios are {string.Join(", ", names)}."
                );
            if (demo is not GeneralsDemo && t is not null)
                throw new UsageException($"'demo {demo.Name}' has no generals. Leave out --traitors.");

            var isJson = context.Options.IsJson(parse);
            var pauses = parse.GetValue(pause);
            if (pauses && (isJson || !context.Io.ReadsTerminal))
                throw new UsageException("--pause works only on a terminal. Leave it out here.");
            var narrator = new Narrator(context.Io, isJson, pauses);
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
        return verb;
    }

    private static VerbResult List()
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
        return VerbResult.Done(
            [
                .. DemoCatalog.Demos.Select(static demo => $"{demo.Name, -12} {demo.Summary}"),
                "To play one: client demo four-steps. All others need a silo that allows faults (Pbft:FaultInjection:Enabled).",
            ],
            new() { ["demos"] = new JsonArray([.. json]) }
        );
    }
}
