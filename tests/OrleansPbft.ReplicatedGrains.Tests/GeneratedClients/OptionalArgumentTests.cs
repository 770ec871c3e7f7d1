using System.Text.Json;

namespace OrleansPbft.ReplicatedGrains.Tests.GeneratedClients;

public sealed class OptionalArgumentTests
{
    [Fact]
    public void An_argument_is_left_out_for_its_default_and_null_is_a_value_or_an_error()
    {
        Dictionary<string, JsonElement> nullBy = new() { ["by"] = JsonElement.Parse("null") };
        Dictionary<string, JsonElement> nullUrgencies = new() { ["urgencies"] = JsonElement.Parse("null") };
        var renumber = GrainMethod.Of(typeof(IOrderDesk).GetMethod(nameof(IOrderDesk.Renumber))!);
        var describe = GrainMethod.Of(typeof(IOrderDesk).GetMethod(nameof(IOrderDesk.Describe))!);

        var refusal = Assert.Throws<OperationRejectedException>(() => renumber.NameArguments(nullBy));

        Assert.Contains("by is null", refusal.Message, StringComparison.Ordinal);
        Assert.Empty(renumber.NameArguments(new Dictionary<string, JsonElement>()));
        Assert.Single(describe.NameArguments(nullUrgencies));
    }
}
