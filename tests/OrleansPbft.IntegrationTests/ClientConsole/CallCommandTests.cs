using System.Text.Json;
using OrleansPbft.ClientConsole.Commands;
using OrleansPbft.Services;

namespace OrleansPbft.ClientConsole.Tests;

public sealed class CallCommandTests
{
    [Theory]
    [InlineData(ServiceJson.MaxArgumentDepth + 1)]
    [InlineData(100)]
    public void An_argument_that_nests_too_deeply_is_refused_for_that_unless_it_is_a_string(int levels)
    {
        var refusal = Assert.Throws<UsageException>(() => CallCommand.Read(Nest(levels), "Node"));

        Assert.Equal(ServiceJson.TooDeep, refusal.Message);
        Assert.Equal(Nest(levels), CallCommand.Read(Nest(levels), "String").GetString());
    }

    [Fact]
    public void The_deepest_allowed_argument_is_JSON() =>
        Assert.Equal(JsonValueKind.Array, CallCommand.Read(Nest(ServiceJson.MaxArgumentDepth), "Node").ValueKind);

    private static string Nest(int levels) => new string('[', levels) + new string(']', levels);
}
