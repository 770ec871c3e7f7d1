using OrleansPbft.Server;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class HttpOptionsTests
{
    [Theory]
    [InlineData("", WitnessSilo.Application, "needs an Http:Token too")]
    [InlineData(WitnessSilo.Operator, WitnessSilo.Operator, "must differ")]
    [InlineData(WitnessSilo.Operator, "short", "Http:ApplicationToken must be 16 to 256")]
    public void An_application_token_that_protects_nothing_is_refused(string token, string application, string expected)
    {
        var problem = Assert.Single(new HttpOptions { Token = token, ApplicationToken = application }.Problems());

        Assert.Contains(expected, problem);
        Assert.DoesNotContain(application, problem);
    }
}
