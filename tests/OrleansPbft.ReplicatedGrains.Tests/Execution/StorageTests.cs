using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Core.Tests;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>What grains can do while the state is full, and what they cannot do with a damaged row.</summary>
public sealed class StorageTests : IDisposable
{
    private const int MiB = 1 << 20;
    private const long Second = 1_000_000;
    private static readonly string Refused = $"Rejected: {StateQuota.Refusal}";

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("orleanspbft-quota-");
    private readonly TestStorage _storage = new();
    private readonly ReplicatedState _state;
    private long _now = Second;

    // Without a cache, so each use of a saved row reads it.
    public StorageTests() =>
        _state = new(
            new() { Cluster = new(4), MaxStateMiB = 1 },
            default,
            _storage,
            cacheBytes: 0,
            new ReplicatedGrainService(new([typeof(QuotaGrain)], new ServiceCollection().BuildServiceProvider()))
            {
                Options = new() { Cluster = new(4) },
            }
        );

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void A_full_state_refuses_calls_that_grow_it_until_something_is_deleted()
    {
        Execute(Call("a", "Resize", 100));
        Fill();
        var size = _state.Size;

        Assert.Equal([Refused], Execute(Call("new", "Resize", 1)));
        Assert.Equal([Refused], Execute(Call("a", "Resize", 101)));
        Assert.Equal(size, _state.Size);
        Assert.Equal(
            ["100", Refused, "99"],
            Execute(Call("a", "Length"), Call("a", "Resize", 101), Call("a", "Resize", 99))
        );
        Assert.Equal(["99"], Query(Call("a", "Length")));

        Execute(Call("large", "Clear"));
        Assert.Equal(["101"], Execute(Call("a", "Resize", 101)));
    }

    [Theory]
    [InlineData("a")]
    [InlineData("a.b/\"ü")]
    public void The_key_that_is_prefetched_for_a_call_is_that_of_its_grain(string key)
    {
        var service = (IPrefetchedService)_state.Services[0];
        var call = Call(key, "Resize", 1);
        var operation = call.Encode();
        Execute(call);

        Assert.NotNull(_state.Services[0].State.Get(Assert.Single(Predict(operation))));
        for (var length = 0; length < operation.Length; length++)
            Assert.Empty(Predict(operation.AsMemory(0, length)));

        IEnumerable<byte[]> Predict(ReadOnlyMemory<byte> bytes) => service.PredictKeys([(default, bytes)]);
    }

    [Theory]
    [InlineData("{")]
    [InlineData("""{"grain":"QuotaGrain","key":"x","call":"Clear","args":[],"id":""}""")]
    [InlineData(
        """{"grain":"QuotaGrain","key":"x","call":"Clear","args":[],"id":"a","user":{"name":null,"roles":[]}}"""
    )]
    [InlineData("""{"grain":"QuotaGrain","key":"x","call":"Clear","args":[],"user":null}""")]
    [InlineData("""{"grain":"QuotaGrain","key":"x","call":"Clear","args":[],"user":{"name":"a"}}""")]
    [InlineData("""{"grain":"QuotaGrain","key":"x","call":"Clear","args":[],"user":{"name":"a","roles":[[]]}}""")]
    [InlineData(
        """{"grain":"QuotaGrain","key":"x","call":"Clear","args":[],"user":{"name":"a","name":"b","roles":[]}}"""
    )]
    public void The_prefetch_skips_tokens_oversized_keys_and_the_sender_of_a_malformed_call(string malformed)
    {
        (ClientId, ReadOnlyMemory<byte>)[] operations =
        [
            (new(1), "e.token."u8.ToArray()),
            (new(1), Call(new('k', GrainInterface.MaxKeyChars + 1), "Clear").Encode()),
            (new(1), Call("a", "Clear").Encode()),
            (new(1), Encoding.UTF8.GetBytes(malformed)),
            (new(1), Call("b", "Clear").Encode()),
            (new(2), Call("c", "Clear").Encode()),
        ];

        var keys = ((IPrefetchedService)_state.Services[0]).PredictKeys(operations);

        Assert.Equal(["QuotaGrain/a", "QuotaGrain/c"], keys.Select(Encoding.UTF8.GetString));
    }

    [Fact]
    public void A_full_state_settles_only_the_id_of_a_deletion_and_an_earlier_call_keeps_its_answer()
    {
        var (earlier, later) = (Call("a", "Resize", 1) with { Id = "1" }, Call("a", "Resize", 2) with { Id = "2" });
        Execute(earlier);
        Fill();

        Assert.Equal(["1", Refused.Replace("Rejected", "Failed", StringComparison.Ordinal)], Execute(earlier, later));

        Execute(Call("large", "Clear") with { Id = "3" });
        Assert.Equal(["2"], Execute(later));
    }

    [Fact]
    public void A_reminder_that_grows_a_full_state_fails_alone_and_is_retried()
    {
        Execute(Call("grows", "ResizeLater", 500), Call("shrinks", "Resize", 9), Call("shrinks", "ResizeLater", 5));
        Fill();

        Execute(GrainCall.Remind, GrainCall.Remind);
        Assert.Equal(["0", "5"], Query(Call("grows", "Length"), Call("shrinks", "Length")));

        Execute(Call("large", "Clear"));
        Execute(GrainCall.Remind);
        Assert.Equal(["500"], Query(Call("grows", "Length")));
    }

    [Fact]
    public void A_one_way_call_that_was_accepted_runs_although_the_state_is_full()
    {
        Execute(Call("a", "ResizeOther", "b", 500));
        Fill();

        Assert.Contains("[AllowWhenFull]", Execute(Call("a", "ResizeOther", "c", 500))[0], StringComparison.Ordinal);
        Execute(GrainCall.Remind);

        Assert.Equal(["500", "0"], Query(Call("b", "Length"), Call("c", "Length")));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_grain_that_catches_the_exception_of_a_damaged_row_gives_no_result(bool isOrdered)
    {
        var peek = Call("a", "Peek", "m");
        Execute(
            Call("a", "Resize", 3000),
            Call("b", "Resize", 3000),
            Call("m", "Resize", 9000),
            Call("z", "Resize", 3000)
        );
        var sound = _state.TakeSnapshot();
        Assert.True(_state.Store.Save(sound) && _state.Restore(sound));
        var row = sound.Rows.Scan(1, KeyRange.All).Single(static stored => stored.Size > 9000);
        _storage.MakeUnreadable(1, row.KeySpan);
        Assert.Equal(["3000"], Query(Call("a", "Length"))); // so the grain itself can run

        Assert.Empty(isOrdered ? Execute(peek) : Query(peek));

        Assert.True(_state.IsLost);
        _storage.Corrupt(1, row);
        _storage.RepairedDamage = _storage.Damage;
        Assert.True(_state.Restore(sound));
        Assert.Equal(["9000"], isOrdered ? Execute(peek) : Query(peek));
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_local_cluster_gets_a_larger_quota_by_a_restart()
    {
        await RunAsync(quota: 1, static async grain =>
        {
            await grain.Resize(MiB / 2);
            await grain.Resize(MiB);
            var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => grain.Resize(MiB + 1));
            Assert.Equal(StateQuota.Refusal, refusal.Message);
        });

        await RunAsync(quota: 2, static async grain =>
        {
            Assert.Equal(MiB, await grain.Length()); // the refused call was not executed again
            Assert.Equal(MiB + 1, await grain.Resize(MiB + 1));
        });

        async Task RunAsync(int quota, Func<IQuotaGrain, Task> use)
        {
            using var silo = await HostTests.StartAsync(typeof(QuotaGrain), options =>
            {
                options.JournalDirectory = _directory.FullName;
                options.Protocol = options.Protocol with
                {
                    MaxStateMiB = quota,
                    CheckpointInterval = 8,
                    LogWindow = 16,
                };
            });
            await use(silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IQuotaGrain>("a"));
            await silo.StopAsync(TestContext.Current.CancellationToken);
        }
    }

    private static GrainCall Call(string key, string method, params object[] args) =>
        new(
            nameof(QuotaGrain),
            key,
            method,
            [.. args.Select(static argument => JsonSerializer.SerializeToElement(argument))]
        );

    private static ImmutableArray<ReadOnlyMemory<byte>> Encode(GrainCall[] calls) =>
        [.. calls.Select(static call => call.Encode())];

    private static string[] Decode(ReadOnlyMemory<byte> bytes)
    {
        Assert.True(OperationResults.TryRead(bytes, out var results));
        return [.. results.Select(static result => result.ToString())];
    }

    /// <summary>Uses up the quota, which is more than one call may write.</summary>
    private void Fill()
    {
        Execute(Call("large", "Resize", MiB / 2));
        Assert.Equal([$"{MiB}"], Execute(Call("large", "Resize", MiB)));
    }

    /// <summary>Executes calls as one batch, a second after the last. Without a reply there are no results.</summary>
    private string[] Execute(params GrainCall[] calls)
    {
        var (now, output) = (new Instant(_now += Second), new EffectBuffer());
        var id = new RequestId(new(1), SessionId.Create(now.Plus(TimeSpan.FromMinutes(1)), 0), 1);
        var draft = BatchEncoding.Encode(now, [new(id, Encode(calls), default)]);
        var batch = Drafts.Decide(Drafts.Try(_state, draft, default));
        var isExecuted = _state.Execute(_state.LastExecuted.Next, batch, View.Initial, default, output);
        Assert.Equal(isExecuted ? 1 : 0, output.Count);
        return isExecuted ? Decode(_state.Answer(batch.Requests[0], View.Initial, default)!.Results) : [];
    }

    private string[] Query(params GrainCall[] calls)
    {
        var job = new ReadJob(_state.Trials.OpenSandbox(), [new(new(1), 1, Encode(calls), default)]);
        job.Run(monitor: null);
        return _state.IsLost ? [] : Decode(job.Answers[0].Results);
    }
}

public interface IQuotaGrain : IReplicatedGrain, IGrainWithStringKey
{
    [AllowWhenFull]
    Task<int> Resize(int length);

    /// <summary>Resizes the state later, from a reminder.</summary>
    Task ResizeLater(int length);

    /// <summary>Resizes the state of another grain in a one-way call.</summary>
    Task ResizeOther(string other, int length);

    [OneWay]
    Task ResizeOneWay(int length);

    [AllowWhenFull]
    Task Clear();

    [ReadOnly]
    Task<int> Length();

    /// <summary>The length of another grain; -1 after any exception.</summary>
    [ReadOnly]
    Task<int> Peek(string other);
}

public sealed class QuotaState
{
    public string Text { get; set; } = "";

    public int Planned { get; set; }
}

public sealed class QuotaGrain : ReplicatedGrain<QuotaState>, IQuotaGrain, IRemindable
{
    public Task<int> Resize(int length) => Task.FromResult((State.Text = new('x', length)).Length);

    public Task ResizeLater(int length)
    {
        State.Planned = length;
        return RegisterOrUpdateReminder("resize", TimeSpan.Zero, Timeout.InfiniteTimeSpan);
    }

    [AllowWhenFull]
    public Task ReceiveReminder(string reminderName, TickStatus status) => Resize(State.Planned);

    public Task ResizeOther(string other, int length) => GrainFactory.GetGrain<IQuotaGrain>(other).ResizeOneWay(length);

    public Task ResizeOneWay(int length) => Resize(length);

    public Task Clear() => ClearStateAsync();

    public Task<int> Length() => Task.FromResult(State.Text.Length);

    public async Task<int> Peek(string other)
    {
        try
        {
            return await GrainFactory.GetGrain<IQuotaGrain>(other).Length();
        }
        catch (Exception)
        {
            return -1;
        }
    }
}
