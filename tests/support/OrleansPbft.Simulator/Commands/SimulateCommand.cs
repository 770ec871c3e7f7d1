using System.CommandLine;

namespace OrleansPbft.Simulator.Commands;

/// <summary>
/// simulate: runs whole clusters in this process with virtual time and random faults, and checks every property.
/// </summary>
internal static class SimulateCommand
{
    private const int ShrinkRuns = 200;

    public static Command Create(CommandIo io)
    {
        var seed = new Option<ulong?>("--seed") { Description = "Run this seed.", HelpName = "number" };
        var seeds = new Option<string?>("--seeds")
        {
            Description = "Run a range of seeds, such as 1..2000. 1..200 by default.",
            HelpName = "first..last",
        };
        var fresh = new Option<int?>("--new")
        {
            Description = "Run this many new seeds, beginning with a random one.",
            HelpName = "number",
        };
        var plan = new Option<string?>("--plan")
        {
            Description = "Run the plan that a failure printed: seed=48,clients=1,...",
            HelpName = "plan",
        };
        var replicas = Number("--replicas", "n, in every run.");
        var byzantine = Number(
            "--byzantine",
            "How many replicas lie in every run. With more than f the checks should fail."
        );
        var operations = Number(
            "--ops",
            "About how many operations the clients of a run send while the network is bad."
        );
        var minutes = new Option<double?>("--minutes")
        {
            Description = "How many simulated minutes the network is bad.",
            HelpName = "minutes",
        };
        var durable = new Option<bool>("--durable")
        {
            Description = "Give replicas real journals, on disks that can crash during a write.",
        };
        var macs = new Option<bool>("--macs") { Description = "Use real signatures and MACs in every run." };
        var jobs = Number("--jobs", "How many simulations run at the same time. By default one for each processor.");
        var trace = new Option<bool>("--trace")
        {
            Description = "Print everything that happens, for one seed or plan.",
        };
        var filter = new Option<string[]>("--filter")
        {
            Description =
                "Print only trace lines with this text. Several filters must all match, and a|b matches either.",
            HelpName = "words",
            AllowMultipleArgumentsPerToken = false,
        };
        var shrink = new Option<int>("--shrink")
        {
            Description = "The most runs for making the first failing plan smaller. 0 leaves it as it is.",
            HelpName = "runs",
            DefaultValueFactory = static _ => ShrinkRuns,
        };
        var command = new Command("simulate", "Check simulated clusters with random faults.")
        {
            seed,
            seeds,
            fresh,
            plan,
            replicas,
            byzantine,
            operations,
            minutes,
            durable,
            macs,
            jobs,
            trace,
            filter,
            shrink,
            io.Json,
        };
        io.SetAction(command, (parse, cancelled) =>
        {
            var changes = new PlanChanges
            {
                Replicas = parse.GetValue(replicas),
                Byzantine = parse.GetValue(byzantine),
                Operations = parse.GetValue(operations),
                HasMacs = parse.GetValue(macs) ? true : null,
                Milliseconds = parse.GetValue(minutes) is { } length ? Milliseconds(length) : null,
                IsDurable = parse.GetValue(durable) ? true : null,
            };
            var wanted = parse.GetValue(fresh);
            var single = parse.GetValue(seed)?.ToString(System.Globalization.CultureInfo.InvariantCulture);
            var range = wanted is { } number ? SimulateOptions.DrawSeeds(number) : parse.GetValue(seeds);
            var chosen = new[]
            {
                single,
                range,
                parse.GetValue(plan),
                wanted is not null ? parse.GetValue(seeds) : null,
            };
            if (chosen.Count(static option => option is not null) > 1)
                throw new UsageException("Give one of --seed, --seeds, --new and --plan.");
            var isOne = parse.GetValue(plan) is not null || parse.GetValue(seed) is not null;
            var wantsTrace = parse.GetValue(trace) || parse.GetValue(filter) is { Length: > 0 };
            if (wantsTrace && !isOne)
                throw new UsageException("A trace is for a single run. Give --seed or --plan with it.");
            if (parse.GetValue(plan) is not null && changes != PlanChanges.None)
                throw new UsageException("A plan has all settings. Change the plan's text instead.");

            var (first, last) = SimulateOptions.ReadSeeds(range ?? single ?? "1..200");
            // Printed first, so that a stopped run can be repeated.
            if (wanted is not null)
                io.Errors.WriteLine($"seeds {first}..{last}");
            var count = parse.GetValue(jobs) ?? Environment.ProcessorCount;
            if (count < 1)
                throw new UsageException("--jobs must be 1 or more.");
            var options = new SimulateOptions(
                first,
                last,
                changes,
                count,
                wantsTrace,
                parse.GetValue(filter) ?? [],
                parse.GetValue(shrink)
            );
            if (!isOne)
                return Task.Run(() => SimulateRun.Sweep(options, io, cancelled), CancellationToken.None);

            // A trace goes to standard output. If the answer there is JSON, the trace goes to standard error.
            var chosenPlan = parse.GetValue(plan) is { } text
                ? SimulationPlan.Parse(text)
                : SimulationPlan.Draw(first, changes);
            var traceTo = parse.GetValue(io.Json) ? io.Errors : io.Output;
            return Task.Run(() => SimulateRun.One(chosenPlan, options, traceTo), CancellationToken.None);
        });
        return command;
    }

    private static Option<int?> Number(string name, string description) =>
        new(name) { Description = description, HelpName = "number" };

    private static int Milliseconds(double minutes) =>
        minutes is > 0 and <= 24 * 60
            ? Math.Max(1, (int)(minutes * 60_000))
            : throw new UsageException("--minutes must be above 0 and at most 1440.");
}
