using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Bad code and hostile callers get an error, which is the same at every replica.</summary>
public sealed class LimitTests
{
    private const string OutOfMemory = "The call took more than 67108864 bytes of memory, so it was stopped.";

    private readonly ReplicatedGrainTester _grains = new(typeof(UnboundedGrain));

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(nameof(IUnboundedGrain.Spin), "The call took more than 5000000 steps, so it was stopped.")]
    [InlineData(nameof(IUnboundedGrain.SpinAndCatch), "The call went more than 250 methods deep, so it was stopped.")]
    [InlineData(nameof(IUnboundedGrain.Recurse), "The call went more than 250 methods deep, so it was stopped.")]
    [InlineData(nameof(IUnboundedGrain.Allocate), OutOfMemory)]
    [InlineData(nameof(IUnboundedGrain.KeepCopies), OutOfMemory)]
    [InlineData(nameof(IUnboundedGrain.DoubleString), OutOfMemory)]
    [InlineData(nameof(IUnboundedGrain.Pad), OutOfMemory)]
    [InlineData(nameof(IUnboundedGrain.CountUp), OutOfMemory)]
    [InlineData(nameof(IUnboundedGrain.Replace), OutOfMemory)]
    [InlineData(nameof(IUnboundedGrain.Join), OutOfMemory)]
    [InlineData(nameof(IUnboundedGrain.InsertOften), OutOfMemory)]
    [InlineData(nameof(IUnboundedGrain.NestWrappers), "The call took more than 5000000 steps, so it was stopped.")]
    [InlineData(nameof(IUnboundedGrain.Search), "The call took more than 5000000 steps, so it was stopped.")]
    [InlineData(nameof(IUnboundedGrain.Broadcast), "The call took more than 5000000 steps, so it was stopped.")]
    [InlineData(nameof(IUnboundedGrain.AppendForever), OutOfMemory)]
    [InlineData(nameof(IUnboundedGrain.ReturnHugeResult), "The result takes more than 8388608 bytes.")]
    [InlineData(nameof(IUnboundedGrain.NestQueries), "The call nested more than 1000 queries, so it was stopped.")]
    [InlineData(nameof(IUnboundedGrain.StackInLoop), "The call took more than 5000000 steps, so it was stopped.")]
    [InlineData(nameof(IUnboundedGrain.FailInBackground), "Nobody waits for this.")]
    [InlineData(
        nameof(IUnboundedGrain.CutSurrogatePair),
        "The state of UnboundedGrain/a cannot be kept: UnboundedState.counts has a key that is not valid Unicode, perhaps because a surrogate pair was cut."
    )]
    [InlineData(
        nameof(IUnboundedGrain.AllocateOnStack),
        "The call took more than 1024 bytes on the stack at once, so it was stopped. Use an array."
    )]
    [InlineData(nameof(IUnboundedGrain.CallItself), "Grains called each other 32 levels deep.")]
    [InlineData(
        nameof(IUnboundedGrain.WaitForOutside),
        "UnboundedGrain.WaitForOutside waits for something outside. A replicated grain may only wait for other replicated grains."
    )]
    [InlineData(nameof(IUnboundedGrain.Parse), "UnboundedGrain.Parse failed with FormatException.")]
    public void A_call_that_exceeds_a_limit_or_breaks_a_rule_fails_with_an_error(string method, string error)
    {
        var refusal = Assert.Throws<PbftOperationException>(() =>
            _grains.Run(new(nameof(UnboundedGrain), "a", method, []), isReadOnly: false)
        );

        Assert.StartsWith(error, refusal.Message, StringComparison.Ordinal);
    }

    /// <summary>
    /// Nested LINQ queries use stack space when they are enumerated. The deepest nesting that a call may create must
    /// fit on the stack.
    /// </summary>
    [Fact]
    public void The_deepest_allowed_nesting_of_queries_fits_on_the_stack() =>
        _grains.Run(new(nameof(UnboundedGrain), "few", nameof(IUnboundedGrain.NestQueries), []), isReadOnly: false);

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_state_can_have_several_megabytes_but_not_more()
    {
        var grain = _grains.GetGrain<IUnboundedGrain>("a");
        await GrowToFiveMillionAsync(grain);
        Assert.Equal(5_000_000, await grain.Size());

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => grain.Grow(4_000_000));
        Assert.Equal("The state of UnboundedGrain/a takes more than 8388608 bytes.", refusal.Message);
        Assert.Equal(5_000_000, await grain.Size());
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Two_large_states_cannot_change_in_one_transaction()
    {
        await GrowToFiveMillionAsync(_grains.GetGrain<IUnboundedGrain>("a"));
        await GrowToFiveMillionAsync(_grains.GetGrain<IUnboundedGrain>("b"));

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() =>
            _grains.GetGrain<IUnboundedGrain>("a").GrowWith("b")
        );
        Assert.Matches(
            @"^The call took more than 5000000 steps, so it was stopped\. Most of them went into reading and writing states",
            refusal.Message
        );
    }

    /// <summary>Grows a state in steps, because one call may not write that much.</summary>
    private static async Task GrowToFiveMillionAsync(IUnboundedGrain grain)
    {
        for (var i = 0; i < 8; i++)
            await grain.Grow(625_000);
    }
}

public interface IUnboundedGrain : IReplicatedGrain, IGrainWithStringKey
{
    [Orleans.Concurrency.ReadOnly]
    Task Spin();

    Task SpinAndCatch();

    Task Recurse();

    Task Allocate();

    Task KeepCopies();

    Task DoubleString();

    Task Pad();

    Task CountUp();

    Task Replace();

    Task Join();

    Task InsertOften();

    Task Search();

    Task NestWrappers();

    Task Broadcast();

    Task Receive(string text);

    Task AppendForever();

    Task<List<string>> ReturnHugeResult();

    Task NestQueries();

    Task StackInLoop();

    Task FailInBackground();

    Task CutSurrogatePair();

    Task AllocateOnStack();

    Task CallItself();

    Task WaitForOutside();

    Task Parse();

    Task Grow(int by);

    Task GrowWith(string other);

    [Orleans.Concurrency.ReadOnly]
    Task<int> Size();
}

public sealed class UnboundedState
{
    public string Text { get; set; } = "";

    public Dictionary<string, int> Counts { get; set; } = [];
}

[Orleans.Concurrency.Reentrant]
public sealed class UnboundedGrain : ReplicatedGrain<UnboundedState>, IUnboundedGrain
{
    public Task Spin()
    {
        while (true) { }
    }

    public Task SpinAndCatch()
    {
        while (true)
        {
            try
            {
                Deeper(0);
            }
            catch (OperationRejectedException) { }
        }
    }

    public Task Recurse() => Task.FromResult(Deeper(0));

    public Task Allocate()
    {
        var all = new List<byte[]>();
        for (var i = 0; i < 1000; i++)
            all.Add(new byte[1 << 20]);
        return Task.FromResult(all);
    }

    public Task KeepCopies()
    {
        var (all, list) = (new List<byte[]>(), new List<byte>(new byte[100_000]));
        while (all.Count < 1000)
            all.Add(list.ToArray());
        return Task.CompletedTask;
    }

    public Task DoubleString()
    {
        var text = "12345678";
        for (var i = 0; i < 100; i++)
            text += text;
        return Task.FromResult(text);
    }

    public Task Pad() => Task.FromResult("".PadLeft(int.MaxValue, 'x'));

    public Task CountUp() => Task.FromResult(Enumerable.Range(0, int.MaxValue).Sum(static number => number % 2));

#pragma warning disable CA1307 // the test needs the overload that most people use
    public Task Replace() => Task.FromResult(new string('x', 100_000).Replace("x", new string('y', 100_000)));
#pragma warning restore CA1307

    public Task Join() => Task.FromResult(string.Join(new string(',', 100_000), new string[100_000]));

    public Task InsertOften() => Task.FromResult(new System.Text.StringBuilder().Insert(0, "ab", int.MaxValue).Length);

    public Task NestWrappers()
    {
        IList<int> list = [1];
        for (var i = 0; i < 1000; i++)
            list = list.AsReadOnly();
        return Task.CompletedTask;
    }

    public Task Search()
    {
        List<int> all = [.. Enumerable.Range(0, 1_000_000)];
        var found = 0;
        for (var i = 0; i < 100_000; i++)
            found += all.Contains(-1) ? 1 : 0;
        return Task.FromResult(found);
    }

    public async Task Broadcast()
    {
        var text = new string('x', 250_000);
        for (var i = 0; i < 10_000; i++)
            await GrainFactory.GetGrain<IUnboundedGrain>($"{i}").Receive(text);
    }

    public Task Receive(string text)
    {
        State.Text = text;
        return Task.CompletedTask;
    }

    public Task AppendForever()
    {
        var (text, part) = (new System.Text.StringBuilder(), new string('x', 100_000));
        while (true)
            text.Append(part);
    }

    public Task<List<string>> ReturnHugeResult() =>
        Task.FromResult(Enumerable.Repeat(new string('x', 100_000), 20_000).ToList());

    public Task NestQueries()
    {
        IEnumerable<int> all = [1];
        for (var i = 0; i < (Key == "few" ? 999 : 200_000); i++)
            all = all.Except([i]);
        return Task.FromResult(all.Count());
    }

    public Task StackInLoop()
    {
        var sum = 0;
        for (var i = 0; i < 2_000_000; i++)
        {
#pragma warning disable CA2014 // stackalloc in a loop is the case under test
            Span<byte> bytes = stackalloc byte[16];
#pragma warning restore CA2014
            sum += bytes.Length + bytes[i % 16];
        }

        return Task.FromResult(sum);
    }

    public Task FailInBackground()
    {
        new List<int> { 1 }.ForEach(async _ =>
        {
            await Task.CompletedTask;
            throw new InvalidOperationException("Nobody waits for this.");
        });
        return Task.CompletedTask;
    }

    public Task CutSurrogatePair()
    {
        State.Counts = new()
        {
            ["😀"[..1]] = 1,
            ["😃😃"[2..3]] = 2,
            ["😀"[1..]] = 3,
        };
        return Task.CompletedTask;
    }

    public Task AllocateOnStack()
    {
        Span<byte> bytes = stackalloc byte[Math.Abs(Key.Length) * 100_000];
        return Task.FromResult(bytes.Length);
    }

    public Task CallItself() => GrainFactory.GetGrain<IUnboundedGrain>("a").CallItself();

    [Trusted] // bypasses the build-time check, to test the check at run time
    public async Task WaitForOutside() => await new TaskCompletionSource().Task;

    public Task Parse() => Task.FromResult(int.Parse(Key, System.Globalization.CultureInfo.InvariantCulture));

    public Task Grow(int by)
    {
        State.Text += new string('x', by);
        return Task.CompletedTask;
    }

    public async Task GrowWith(string other)
    {
        await Grow(1);
        await GrainFactory.GetGrain<IUnboundedGrain>(other).Grow(1);
    }

    public Task<int> Size() => Task.FromResult(State.Text.Length);

    private static int Deeper(int depth) => depth < 0 ? 0 : Deeper(depth + 1) + 1;
}
