using System.Collections.Immutable;
using System.Text.Json.Serialization;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A record means the same after it was sent and stored, or its call is refused.</summary>
public sealed class StoredRecordTests
{
    private readonly ISubscriber _grain = new ReplicatedGrainTester(typeof(Subscriber)).GetGrain<ISubscriber>("a");

    [Alias("PlanSubscriber")]
    public interface ISubscriber : IReplicatedGrain, IGrainWithStringKey
    {
        Task<Login?> Exchange(Login login);

        Task StoreTwice(Plan plan);
    }

    [Fact]
    public async Task A_member_that_is_not_serialized_does_not_arrive()
    {
        await _grain.Exchange(new("alice", "secret"));

        Assert.Equal(new("alice", Token: null), await _grain.Exchange(new("bob", "")));
    }

    [Fact]
    public async Task A_record_whose_copies_would_not_be_equal_cannot_be_stored_twice()
    {
        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => _grain.StoreTwice(new(["a"])));

        Assert.Contains("would be read back as two", refusal.Message);
    }

    [Theory]
    [InlineData(typeof(Login), true)]
    [InlineData(typeof(Tier), true)]
    [InlineData(typeof(Visit<(Tier, Uri, DateTime?, DayOfWeek, ISubscriber)>), true)]
    [InlineData(typeof(Visit<byte[]>), false)]
    [InlineData(typeof(Visit<(int, Plan)?>), false)]
    [InlineData(typeof(Visit<FirstUseTests.ShopState>), false)]
    public void A_record_has_value_equality_if_all_members_have_or_it_defines_its_own(Type type, bool expected) =>
        Assert.Equal(expected, ValueEquality.HoldsFor(type));

    public sealed record Login(string Name, [property: JsonIgnore] [field: NonSerialized] string? Token);

    public sealed record Plan(ImmutableArray<string> Features);

    public sealed record Tier(ImmutableArray<string> Features)
    {
        public bool Equals(Tier? other) => other is not null && Features.SequenceEqual(other.Features);

        public override int GetHashCode() => Features.Length;
    }

    public sealed class Subscriber : ReplicatedGrain, ISubscriber
    {
        private readonly List<Plan> _plans = [];
        private Login? _login;

        public Task<Login?> Exchange(Login login) => Task.FromResult(Interlocked.Exchange(ref _login, login));

        public Task StoreTwice(Plan plan)
        {
            _plans.AddRange(plan, plan);
            return Task.CompletedTask;
        }
    }
}
