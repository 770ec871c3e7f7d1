using System.Collections.Immutable;
using Orleans.Concurrency;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Arguments, results, messages and exceptions follow the rules of states.</summary>
public sealed class SentValueTests
{
    private const string Shared = "is an object that another member holds too";

    private readonly IValueSender _sender = new ReplicatedGrainTester(typeof(ValueSender)).GetGrain<IValueSender>("a");

    [Theory]
    [InlineData("argument", Shared)]
    [InlineData("two arguments", Shared)]
    [InlineData("two one-way arguments", Shared)]
    [InlineData("nested result", Shared)]
    [InlineData("event", Shared)]
    [InlineData("equal elements", "has two equal keys")]
    [InlineData("null", "second is null")]
    public async Task A_value_that_would_not_arrive_fails_its_sender(string use, string problem) =>
        Assert.Contains(problem, await RefusalOf(() => _sender.Send(use)));

    [Fact]
    public async Task A_shared_object_is_refused_in_a_clients_arguments_and_results()
    {
        var line = new Line();

        Assert.Contains(Shared, await RefusalOf(() => _sender.Take(new([line], line))));
        Assert.Contains(Shared, await RefusalOf(() => _sender.TakeTwo(line, line)));
        Assert.Contains(Shared, await RefusalOf(_sender.GetShared));
        await _sender.Send("equal copies");
    }

    [Theory]
    [InlineData(typeof(long), false)]
    [InlineData(typeof(Line), false)]
    [InlineData(typeof(List<KeptValueTests.Limit>), false)]
    [InlineData(typeof((Line, List<string>, byte[], Dictionary<string, int>)), false)]
    [InlineData(typeof((ImmutableList<int>, ImmutableList<int>)), false)]
    [InlineData(typeof(ImmutableList<Line>), true)]
    [InlineData(typeof((byte[], byte[])), true)]
    [InlineData(typeof((Line, (int, Line))), true)]
    [InlineData(typeof((IList<int>, IReadOnlyList<int>)), true)]
    [InlineData(typeof((KeptValueTests.Purse, KeptValueTests.BigPurse)), true)]
    [InlineData(typeof(KeptValueTests.Order), true)]
    public void Objects_are_tracked_only_if_the_type_can_refer_to_an_object_twice(Type type, bool expected) =>
        Assert.Equal(expected, Codecs.For(typeof(Line).Assembly).Of(type).CanShare);

    [Fact]
    public async Task A_client_gets_each_field_of_an_exception()
    {
        var declined = await Assert.ThrowsAsync<DeclinedException>(() => _sender.Fail("declined"));

        Assert.Equal(Reason.NoFunds, declined.Reason);
        Assert.Equal([Reason.NoFunds, null], declined.Earlier);
        Assert.Equal(new KeptValueTests.Shipped("DHL"), declined.Step);
        Assert.Equal("b", declined.Grain!.GetPrimaryKeyString());
    }

    [Fact]
    public async Task A_client_is_told_which_field_of_an_exception_cannot_be_sent() =>
        Assert.StartsWith(
            "Declined. The exception cannot be kept: DeclinedException.retry is of the type Func",
            await RefusalOf(() => _sender.Fail("with a delegate"))
        );

    [Theory]
    [InlineData("declined")]
    [InlineData("with a delegate")]
    [InlineData("generic")]
    public async Task A_calling_grain_catches_an_exception_with_its_type_and_fields(string kind) =>
        Assert.Equal(Reason.NoFunds, await _sender.CatchReason(kind));

    private static async Task<string> RefusalOf(Func<Task> call) =>
        (await Assert.ThrowsAsync<PbftOperationException>(call)).Message;

    public enum Reason
    {
        AlreadyPaid,
        NoFunds,
    }

    public interface IValueSender : IReplicatedGrain, IGrainWithStringKey
    {
        Task Send(string use);

        Task Take(Cart cart);

        Task TakeTwo(Line first, Line second);

        [OneWay]
        Task TakeLater(Line first, Line second);

        Task<Cart> GetShared();

        Task Fail(string kind);

        Task<Reason?> CatchReason(string kind);
    }

    public sealed record Line
    {
        public int Cents { get; set; }
    }

    public sealed record Cart(List<Line> Lines, Line Gift);

    public class DeclinedException() : Exception("Declined.")
    {
        public Reason Reason { get; init; }

        public List<Reason?> Earlier { get; init; } = [];

        public KeptValueTests.Step? Step { get; init; }

        public IValueSender? Grain { get; init; }

        public Func<Reason>? Retry { get; init; }
    }

    public sealed class DeclinedException<T> : DeclinedException;

    public sealed class ValueSender : ReplicatedGrain, IValueSender
    {
        private IValueSender Other => GrainFactory.GetGrain<IValueSender>("b");

        public Task Send(string use)
        {
            var line = new Line { Cents = 1 };
            HashSet<Line> lines = [line, new()];
            line.Cents = 0;
            return use switch
            {
                "argument" => Other.Take(new([line], line)),
                "two arguments" => Other.TakeTwo(line, line),
                "two one-way arguments" => Other.TakeLater(line, line),
                "nested result" => Other.GetShared(),
                "event" => Announce(new Cart([line], line)),
                "equal elements" => Announce(lines),
                "null" => Other.TakeLater(line, null!),
                _ => Other.TakeTwo(line, line with { }),
            };
        }

        public Task Take(Cart cart) => Task.CompletedTask;

        public Task TakeTwo(Line first, Line second) => Task.CompletedTask;

        public Task TakeLater(Line first, Line second) => Task.CompletedTask;

        public Task<Cart> GetShared()
        {
            var line = new Line();
            return Task.FromResult(new Cart([line], line));
        }

        public Task Fail(string kind) =>
            throw kind switch
            {
                "generic" => new DeclinedException<int> { Reason = Reason.NoFunds },
                "with a delegate" => new DeclinedException { Retry = static () => Reason.NoFunds },
                _ => new DeclinedException
                {
                    Reason = Reason.NoFunds,
                    Earlier = [Reason.NoFunds, null],
                    Step = new KeptValueTests.Shipped("DHL"),
                    Grain = Other,
                },
            };

        public async Task<Reason?> CatchReason(string kind)
        {
            try
            {
                await Other.Fail(kind);
                return null;
            }
            catch (DeclinedException declined)
            {
                return declined.Retry?.Invoke() ?? declined.Reason;
            }
        }

        private Task Announce(object value)
        {
            Publish(value);
            return Task.CompletedTask;
        }
    }
}
