using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// A release may correct what runs before ordering (docs/reference/compatibility.md#before-ordering). The two builds here
/// differ in an error text, in the deltas of their outcomes, and in their prices.
/// </summary>
/// <remarks>
/// Each build weaves the grains itself, and executes the other's journal when it starts. So the test also fails if a
/// price reaches the program's digest, or what replicas apply after ordering.
/// </remarks>
[Collection(nameof(NextReleaseTests))]
public sealed class PatchReleaseTests : IDisposable
{
    private const string Source = """
        using OrleansPbft;

        return PbftHost.Run(args);

        public interface ICounter : IReplicatedGrain, IGrainWithStringKey
        {
            Task<int> Increment(int searches);
        }

        public sealed class Counter : ReplicatedGrain, ICounter
        {
            private int _count;
            private string _padding = ""; // makes the row long enough for the builds' deltas to differ

            public Task<int> Increment(int searches)
            {
                _count++;
                _padding = new string('p', 100);
                var text = new string('a', 40_000);
                for (var i = 0; i < searches; i++)
                    _ = text.IndexOf('b');
                return Task.FromResult(_count);
            }
        }
        """;

    // Numbers of searches. A call can afford about 500 with this build, and 1,000 with the cheaper one.
    private const int Affordable = 100;
    private const int Borderline = 700;
    private const int Endless = int.MaxValue;

    private const string NewAdvice = "Split the work.";

    /// <summary>More affordable calls than either build runs in one request.</summary>
    private const int Calls = 16;

    private static readonly (string File, string Old, string New)[] Corrections =
    [
        (
            "GrainStore/Metering/CallBudget.cs",
            "{GrainPrices.MaxSteps} steps, so it was stopped.",
            $"{{GrainPrices.MaxSteps}} steps, so it was stopped. {NewAdvice}"
        ),
        ("Core/Endorsement/ValueDelta.cs", " MinMatch = 16;", " MinMatch = 200;"),
        Change("ElementsPerStep", 4, 8),
        Change("BytesPerChar", 4, 2),
        Change("BytesPerStep", 64, 128),
        Change("EncodedBytesPerStep", 4, 8),
        Change("StepsPerLookup", 100, 50),
        Change("StepsPerOperation", 200, 100),
        Change("RowBytesPerStep", 32, 64),
    ];

    private readonly DirectoryInfo _builds = Directory.CreateTempSubdirectory("orleanspbft-prices-");
    private volatile string _lastRefusal = "";
    private int _count; // the increments that have succeeded

    public void Dispose() => _builds.Delete(recursive: true);

    [Fact]
    public void The_corrections_still_apply_to_the_source() => PatchedSource.AssertApplies(Corrections);

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Builds_that_differ_before_ordering_replace_each_other_under_load()
    {
        var patched = _builds.CreateSubdirectory("source").FullName;
        PatchedSource.Write(patched, Corrections);
        var cheaper = await SiloBuild.BuildAsync(_builds, "cheaper", Source, "1.0.0", patched);
        var current = await SiloBuild.BuildAsync(_builds, "current", Source, "1.0.0");
        await using var federation = await Federation.CreateAsync(
            ["--service", "Grains", "--option", "LedgerMiB=16", .. Federation.SmallWindow],
            settings: ["--Pbft:FaultInjection:Enabled=true"],
            program: current
        );
        await federation.StartAllAsync();
        var (exitCode, output) = await federation.AskAsync("call", "Counter", "first", "Increment", "0");
        Assert.True(exitCode == 0, output);
        using var keys = KeyFile.Load(federation.PathOf("client", ConfigFolder.ClientKey));
        await using var connection = federation.Connect(keys);
        await using var client = connection.CreateClient(keys, new());

        var before = await CallAsync(client);
        var between = await ReplaceAsync(cheaper, 0, 1, 2, 3);
        var after = await ReplaceAsync(current, 3, 2, 1, 0);

        Assert.False(before.AffordsBorderline);
        Assert.True(between.AffordsBorderline);
        Assert.False(after.AffordsBorderline);
        Assert.True(between.CallsInRequest > Math.Max(before.CallsInRequest, after.CallsInRequest));
        Assert.Equal([false, true, false], [before.HasNewAdvice, between.HasNewAdvice, after.HasNewAdvice]);
        await federation.SettledAsync();

        await ReplaceBesideLiarAsync();
        await federation.SettledAsync();

        // While a correct replica restarts, the other two and the liar make no quorum. So only safety is required.
        async Task ReplaceBesideLiarAsync()
        {
            using var liar = await federation.ApiOfAsync(3);
            var fault = new Uri("/v1/replicas/3/fault", UriKind.Relative);
            using var set = await liar.PostAsJsonAsync(fault, new { mode = "lie" });
            set.EnsureSuccessStatusCode();
            federation.Program = cheaper;
            var replacing = RestartAsync(0, 1, 2);
            List<int> counts = [];
            var unknown = 0;
            while (!replacing.IsCompleted)
            {
                try
                {
                    if (await TryIncrementAsync(client, Affordable) is { } count)
                        counts.Add(count);
                }
                catch (PbftException failure)
                {
                    unknown += failure.MayHaveExecuted ? 1 : 0; // any other failure must have changed nothing
                }
            }

            await replacing;
            Assert.True((await liar.GetFromJsonAsync<JsonElement>(fault)).GetProperty("acts").GetInt64() > 0);
            using var healed = await liar.DeleteAsync(fault);
            healed.EnsureSuccessStatusCode();
            counts.Add((await TryIncrementAsync(client, 0))!.Value);
            Assert.True(counts.Count > 1, "No call succeeded beside the liar.");
            Assert.Equal(counts.Distinct().Order(), counts);
            Assert.True(counts[0] > _count);
            Assert.InRange(counts[^1], _count + counts.Count, _count + counts.Count + unknown);
        }

        async Task RestartAsync(params int[] members)
        {
            foreach (var member in members)
            {
                await StopAsync(member);
                await StartAsync(member);
            }
        }

        async Task<Round> ReplaceAsync(string program, params int[] members)
        {
            federation.Program = program;
            foreach (var member in members)
            {
                await CallDuringAsync(StopAsync(member));
                await CallDuringAsync(StartAsync(member));
            }

            return await CallAsync(client);
        }

        async Task CallDuringAsync(Task change)
        {
            while (!change.IsCompleted)
                await CallAsync(client);
            await change;
            await CallAsync(client); // so that each mix of builds gets a whole round
        }

        async Task StopAsync(int member)
        {
            federation[member].Signal(ProgramProcess.Terminate);
            Assert.Equal(0, await federation[member].ExitAsync());
            await federation.KillAsync(member);
        }

        async Task StartAsync(int member)
        {
            await federation.StartAsync(member);
            await federation.CaughtUpAsync(member);
        }
    }

    private static (string, string, string) Change(string price, int from, int to) =>
        ("GrainStore/Metering/GrainPrices.cs", $" {price} = {from};", $" {price} = {to};");

    private static GrainCall Increment(int searches) =>
        new("Counter", "main", "Increment", [JsonSerializer.SerializeToElement(searches)]);

    /// <summary>Returns the new count, or null if the call has exceeded its steps. Any other failure is thrown.</summary>
    private async Task<int?> TryIncrementAsync(PbftClient client, int searches)
    {
        try
        {
            var answer = await new GrainClient(client).AskAsync(
                Increment(searches),
                isReadOnly: false,
                TestContext.Current.CancellationToken
            );
            return answer.Value.GetInt32();
        }
        catch (PbftOperationException refusal)
            when (refusal.Message.Contains("steps, so it was stopped", StringComparison.Ordinal))
        {
            _lastRefusal = refusal.Message;
            return null;
        }
    }

    /// <summary>Makes one round of calls, and asserts that exactly those that succeeded have counted, once each.</summary>
    private async Task<Round> CallAsync(PbftClient client)
    {
        // The caller of a bundle sees where its request was cut.
        var bundle = await client.SubmitAsync(
            [.. Enumerable.Repeat<ReadOnlyMemory<byte>>(Increment(Affordable).Encode(), Calls)],
            TestContext.Current.CancellationToken
        );
        var done = bundle.Results.TakeWhile(static result => result.Status == ExecutionStatus.Done).Count();
        Assert.DoesNotContain(bundle.Results.Skip(done), static result =>
            result.Status
                is ExecutionStatus.Done
                    or ExecutionStatus.Rejected
                    or ExecutionStatus.Failed
                    or ExecutionStatus.NotAgreed
                    or ExecutionStatus.NotFinished
        );
        Assert.InRange(done, 1, Calls - 1);
        _count += done;

        // Concurrent calls share requests, and the client sends those again that were cut off.
        int[] searches = [.. Enumerable.Repeat(Affordable, Calls), Borderline, Endless];
        var counts = await Task.WhenAll(searches.Select(number => TryIncrementAsync(client, number)));
        Assert.DoesNotContain(null, counts[..Calls]);
        Assert.Null(counts[^1]);
        int[] counted = [.. counts.OfType<int>().Order()];
        Assert.Equal(Enumerable.Range(_count + 1, counted.Length), counted);
        _count += counted.Length;
        return new(
            done,
            AffordsBorderline: counts[^2] is not null,
            _lastRefusal.Contains(NewAdvice, StringComparison.Ordinal)
        );
    }

    private sealed record Round(int CallsInRequest, bool AffordsBorderline, bool HasNewAdvice);
}
