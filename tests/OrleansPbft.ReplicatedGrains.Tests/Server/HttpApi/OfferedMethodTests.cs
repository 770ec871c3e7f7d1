using Microsoft.AspNetCore.Authorization;
using OrleansPbft.Server;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>The methods for which the dashboard has forms, and the examples in those forms.</summary>
public sealed class OfferedMethodTests
{
    [Theory]
    [InlineData("guard", null)]
    [InlineData("guest", "clients with the role guard")]
    public void A_method_is_offered_only_if_http_can_call_it(string role, string? onlyFor)
    {
        var offered = Assert.Single(CallerApi.MethodsOf(new(typeof(OfferingGrain)), new(default, "ada", [role])));

        Assert.Equal((nameof(IOfferingGrain.Open), onlyFor), (offered.Method.Name, offered.OnlyFor));
        Assert.Equal(
            """{"name":"text","gate":"OfferingGrain/KEY","escorts":[]}""",
            Assert.Single(offered.Examples).GetRawText()
        );
    }

    [Theory]
    [InlineData(typeof(GeneratedClients.Order))]
    [InlineData(typeof(Dictionary<(int, Guid), TimeSpan?>))]
    [InlineData(typeof(Dictionary<DayOfWeek, Dictionary<long, char>>))]
    [InlineData(typeof((ClientId, Uri, DateTime, TimeOnly, System.Numerics.BigInteger, bool, int[,])))]
    [InlineData(typeof((NodaTime.Instant, NodaTime.LocalDate, NodaTime.Duration)))]
    public void An_example_is_a_value_of_its_type(Type type)
    {
        var codec = Codecs.For(typeof(OfferedMethodTests).Assembly).Of(type);
        var reader = new ValueReader(References: null, IsExact: true) { RequiresAllMembers = true };

        Assert.IsType(type, reader.ReadAll(codec, ExampleValue.Of(codec), "The example"));
    }

    public interface IOfferingGrain : IReplicatedGrain, IGrainWithStringKey
    {
        [Authorize(Roles = "guard")]
        Task Open(Visitor visitor);

        [GrainsOnly]
        Task Close();

        Task Watch(CallerTests.IGreeted observer);
    }

    public sealed record Visitor(string Name, IOfferingGrain Gate, Visitor[] Escorts);

    public sealed class OfferingGrain : ReplicatedGrain, IOfferingGrain
    {
        public Task Open(Visitor visitor) => Task.CompletedTask;

        public Task Close() => Task.CompletedTask;

        public Task Watch(CallerTests.IGreeted observer) => Task.CompletedTask;
    }
}
