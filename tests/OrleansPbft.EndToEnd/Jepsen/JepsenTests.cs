using System.Text.Json;
using System.Text.Json.Serialization;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd.Jepsen;

/// <summary>
/// A test after the model of Jepsen: workloads call a real federation while a nemesis breaks it, and checkers then
/// examine the history. <c>eng/nightly faults</c> runs it, and tests/README.md describes it.
/// </summary>
[Trait("Category", "Nightly")]
[Trait("Category", "Jepsen")]
public sealed class JepsenTests(ITestOutputHelper output)
{
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(5);

    private static readonly JsonSerializerOptions Json = new(JsonSerializerDefaults.Web)
    {
        Converters = { new JsonStringEnumConverter() },
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    };

    private readonly JepsenOptions _options = JepsenOptions.FromEnvironment();
    private readonly History _history = new();

    [Fact]
    public async Task A_federation_stays_correct_under_a_nemesis_and_its_probes_are_accurate()
    {
        if (Testbed.FindMissing() is { } missing)
            Requires.Missing("testbed", missing);

        Directory.CreateDirectory(_options.Artifacts);
        Report($"seed {_options.Seed}, {_options.Duration.TotalMinutes} minutes, artifacts in {_options.Artifacts}");
        await using var testbed = new Testbed(_history, _options.Artifacts);
        await testbed.StartAsync(_options.Mutant);
        await using var registers = new RegisterLoad(testbed.Federation, _history, CallTimeout, _options.Seed);
        await using var bank = new TransferLoad(testbed.Federation, _history, CallTimeout) { ReadsClocks = true };
        await using var followers = new Followers(testbed.Federation, _options.Artifacts);
        var nemesis = new Nemesis(testbed, _history, [registers, bank], Report);

        // If the run fails, the checkers and the artifacts may explain why.
        var failure = await Record.ExceptionAsync(() => RunAsync(testbed, nemesis, followers, [registers, bank]));
        await Task.WhenAll(registers.StopAsync(), bank.StopAsync());

        var (operations, probes, faults) = (_history.Operations, testbed.Probes, nemesis.Spans);
        await SaveAsync(operations, probes, faults);
        var probeChecker = new ProbeChecker(probes, faults, operations);
        var interruptions = faults
            .Where(static span =>
                span.Fault.Kind
                    is FaultKind.Kill
                        or FaultKind.PowerFailure
                        or FaultKind.Pause
                        or FaultKind.FailingDisk
                        or FaultKind.DamagedState
            )
            .Select(static span => (span.Began, span.Ended));
        List<string> problems =
        [
            .. RegisterLoad.Check(operations),
            .. TransferLoad.Check(operations),
            .. TransferLoad.CheckAgreement(operations, interruptions.Concat(nemesis.Quarantines)),
            .. probeChecker.Check(),
        ];
        Dictionary<string, long> occurred = new(
            probeChecker.Seen.Select(static seen => KeyValuePair.Create($"{seen.Key}", (long)seen.Value))
        )
        {
            ["ByzantineActs"] = nemesis.ByzantineActs,
            ["NotAgreedCalls"] = operations.Count(static operation => operation.IsNotAgreed()),
            ["SupervisorRestarts"] = testbed.Restarts,
            ["IndeterminateCalls"] = operations.Count(static operation => operation.Outcome == Outcome.Info),
        };
        if (faults.Any(static span => span.Fault.Kind == FaultKind.DamagedState))
            occurred["StatesRepaired"] = nemesis.Repairs;
        Report($"operations: {Counts(operations.CountBy(static operation => operation.Outcome))}");
        Report($"faults: {Counts(faults.CountBy(static span => span.Fault.Kind))}");
        Report($"situations: {Counts(occurred)}");
        if (failure is not null)
            problems.Add(failure.ToString());
        else if (_options.Kinds.Length == Enum.GetValues<FaultKind>().Length)
            problems.AddRange(
                occurred
                    .Where(static counter => counter.Value == 0)
                    .Select(static counter => $"Coverage: {counter.Key} never occurred.")
            );
        Report(problems is [] ? "valid" : $"invalid\n{string.Join('\n', problems)}");
        Assert.True(problems is [], $"{string.Join('\n', problems)}\nSee {_options.Artifacts}");
    }

    private static string Counts<TKey, TCount>(IEnumerable<KeyValuePair<TKey, TCount>> counts) =>
        string.Join(
            ", ",
            counts.OrderBy(static count => count.Key).Select(static count => $"{count.Value} {count.Key}")
        );

    private async Task RunAsync(Testbed testbed, Nemesis nemesis, Followers followers, Workload[] workloads)
    {
        await followers.StartAsync();
        foreach (var workload in workloads)
            workload.Start();
        await nemesis.RecoverAsync();
        var generator = new Generator(_options.Seed, _options.Kinds);
        var end = _history.Now + _options.Duration;
        var rounds = generator.Rounds().TakeWhile((_, index) => index < generator.OpeningRounds || _history.Now < end);
        foreach (var (index, round) in rounds.Index())
        {
            Report(
                $"round {index + 1}: members {string.Join(' ', round.Members)}, {workloads.Sum(static workload => workload.Writes)} writes so far"
            );
            await nemesis.RunAsync(round);
            await followers.CheckAsync(_history.Operations);
        }

        await Task.WhenAll(workloads.Select(static workload => workload.EndAsync()));
        await followers.CheckAsync(_history.Operations);
        Report(
            $"followed: {followers.Items} items of the stream, with {followers.Resumptions} resumptions; {nemesis.Repairs} states repaired"
        );
        await testbed.Federation.SettledAsync();
        await testbed.RethrowAsync();
    }

    /// <summary>Saves the calls, probes and faults, from which a person can reconstruct a failed run.</summary>
    private async Task SaveAsync(Operation[] operations, Probe[] probes, FaultSpan[] faults)
    {
        await SaveLinesAsync("history.jsonl", operations);
        await SaveLinesAsync("probes.jsonl", probes);
        await SaveLinesAsync(
            "nemesis.jsonl",
            faults.Select(static span => new
            {
                span.Began,
                span.Ended,
                span.Fault,
            })
        );

        Task SaveLinesAsync<T>(string name, IEnumerable<T> items) =>
            File.WriteAllLinesAsync(
                PathOf(name),
                items.Select(static item => JsonSerializer.Serialize(item, Json)),
                CancellationToken.None
            );
    }

    private string PathOf(string name) => Path.Combine(_options.Artifacts, name);

    /// <summary>Shows progress, with the time of the silos' logs and that of the history.</summary>
    private void Report(string text)
    {
        var line = $"{DateTime.Now:HH:mm:ss} {_history.Now:hh\\:mm\\:ss} {text}";
        lock (_history)
        {
            output.WriteLine(line);
            File.AppendAllLines(PathOf("jepsen.log"), [line]);
        }
    }
}
