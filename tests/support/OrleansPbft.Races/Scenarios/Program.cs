// Usage: SCENARIO SCHEDULES SEED [METHOD]. With a method, its locks are left out, and that race must be found.
using Microsoft.Coyote;
using Microsoft.Coyote.Logging;
using Microsoft.Coyote.SystematicTesting;
using OrleansPbft.Races;

// A scenario asserts what must always hold, and returns a description of how this schedule went.
Func<string> scenario = args[0] switch
{
    "node-wake" => NodeScenarios.Wake,
    "node-deliver" => static () => NodeScenarios.Deliver(usesThreadPool: false),
    "node-pool" => static () => NodeScenarios.Deliver(usesThreadPool: true),
    "node-activate" => NodeScenarios.Activate,
    "node-stop" => NodeScenarios.Stop,
    "node-epochs" => EpochScenarios.Learn,
    "journal-commit" => JournalScenarios.Commit,
    "journal-rows" => JournalScenarios.Rows,
    "journal-fence" => JournalScenarios.Fence,
    "journal-close" => JournalScenarios.Close,
    "links-close" => LinkScenarios.Close,
    "links-abort" => LinkScenarios.Abort,
    "links-memory" => LinkScenarios.Memory,
    "client-give-up" => ClientScenarios.GiveUp,
    "client-epoch" => ClientScenarios.ChangeEpoch,
    "client-dispose" => ClientScenarios.Dispose,
    "table-abandon" => TableScenarios.Abandon,
    "table-prefetch" => TableScenarios.Prefetch,
    var unknown => throw new ArgumentException($"There is no scenario '{unknown}'."),
};
Unlocked = args.ElementAtOrDefault(3);

// By default, Coyote passes a schedule that escapes its control or never ends.
var configuration = Configuration
    .Create()
    .WithTestingIterations(uint.Parse(args[1]))
    .WithRandomGeneratorSeed(uint.Parse(args[2]))
    .WithPartiallyControlledConcurrencyAllowed(false)
    .WithFailureOnMaxStepsBoundEnabled()
    .WithDeadlockTimeout(60_000) // only for a thread that blocks outside Coyote's control
    .WithTraceAnalysisEnabled(false)
    .WithTelemetryEnabled(false);
HashSet<string> outcomes = [];
using var engine = TestingEngine.Create(configuration, () =>
{
    outcomes.Add(scenario());
    JoinAll();
});
engine.SetLogger(new TextWriterLogger(TextWriter.Null, VerbosityLevel.None));
engine.Run();

var report = engine.TestReport;
var schedules = report.NumOfExploredFairPaths;
if (report.BugReports.FirstOrDefault() is { } bug)
{
    Console.WriteLine($"Schedule {schedules} fails: {(Unlocked is null ? bug : bug.Split('\n')[0])}");
    // Anything outside Coyote's control is a defect of the scenario, and does not count as the race.
    var isUncontrolled =
        bug.StartsWith("Potential deadlock", StringComparison.Ordinal)
        || bug.Contains("not intercepted and controlled", StringComparison.Ordinal);
    return Unlocked is null || isUncontrolled ? 1 : 0;
}

Console.WriteLine(
    $"{schedules} schedules pass, with {report.TotalExploredFairSteps / schedules} steps on average"
        + $" and {outcomes.Count} different outcomes."
);
return Unlocked is null && outcomes.Count > 1 && report.InternalErrors.Count == 0 ? 0 : 1;
