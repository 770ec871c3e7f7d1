using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Mvc.Filters;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>An access rule is enforced as it is written, or its class is refused. The build runs the same check.</summary>
public sealed class UnenforceableRuleTests
{
    [Fact]
    public void Each_authorization_rule_that_replicas_cannot_enforce_is_refused()
    {
        var refusal = Assert.Throws<NotSupportedException>(() => new ReplicatedGrainTester(typeof(UnenforceableGrain)));

        Assert.Equal(
            [
                "IUnenforceableGrain.Approve has [MinLevel], a rule that replicas cannot enforce",
                "IUnenforceableGrain.Blank has [Authorize], whose Roles are empty",
                "IUnenforceableGrain.Filtered has [Filter], a rule that replicas cannot enforce",
                "IUnenforceableGrain.Marked has [Marker], a rule that replicas cannot enforce",
                "IUnenforceableGrain.Required has [Requirement], a rule that replicas cannot enforce",
                "UnenforceableGrain.Helper has [Authorize], but it is not a method of the grain's interface",
            ],
            refusal
                .Message.Split('\n')
                .Select(static line => line.Split([". ", ", and "], default)[0])
                .Order(StringComparer.Ordinal)
        );
    }

    [Fact]
    public async Task A_derived_attribute_that_only_names_roles_is_enforced_also_on_an_interface()
    {
        var grains = new ReplicatedGrainTester(typeof(Till));
        grains.SignInAs("ann");
        await Assert.ThrowsAsync<UnauthorizedAccessException>(grains.GetGrain<ITill>("a").Open);

        grains.SignInAs("tess", "teller");
        await grains.GetGrain<ITill>("a").Open();
    }

    public interface IUnenforceableGrain : IReplicatedGrain, IGrainWithStringKey
    {
        [MinLevel(9)]
        Task Approve() => Task.CompletedTask;

        [Marker]
        Task Marked() => Task.CompletedTask;

        [Requirement]
        Task Required() => Task.CompletedTask;

        [Filter]
        Task Filtered() => Task.CompletedTask;

        [Authorize(Roles = ",")]
        Task Blank() => Task.CompletedTask;
    }

    [Teller]
    public interface ITill : IReplicatedGrain, IGrainWithStringKey
    {
        Task Open();
    }

    public sealed class UnenforceableGrain : ReplicatedGrain, IUnenforceableGrain
    {
        [Authorize(Roles = "admin")]
        public string Helper() => Key;
    }

    public sealed class Till : ReplicatedGrain, ITill
    {
        public Task Open() => Task.CompletedTask;
    }

    [AttributeUsage(AttributeTargets.Interface)]
    private sealed class TellerAttribute : AuthorizeAttribute
    {
        public TellerAttribute() => Roles = "teller";
    }

    [AttributeUsage(AttributeTargets.Method)]
    private sealed class MinLevelAttribute : AuthorizeAttribute
    {
        public MinLevelAttribute(int level) => (Level, Roles) = (level, "teller");

        public int Level { get; }
    }

    [AttributeUsage(AttributeTargets.Method)]
    private sealed class MarkerAttribute : AuthorizeAttribute;

    [AttributeUsage(AttributeTargets.Method)]
    private sealed class RequirementAttribute : Attribute, IAuthorizationRequirementData
    {
        public IEnumerable<IAuthorizationRequirement> GetRequirements() => [];
    }

    [AttributeUsage(AttributeTargets.Method)]
    private sealed class FilterAttribute : ActionFilterAttribute;
}
