using OrleansPbft.Server;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class HttpOptionsTests
{
    [Theory]
    [InlineData("", CallerEchoSilo.Application, "needs an Http:Token too")]
    [InlineData(CallerEchoSilo.Operator, CallerEchoSilo.Operator, "must differ")]
    [InlineData(CallerEchoSilo.Operator, "short", "Http:ApplicationToken must be 16 to 256")]
    public void An_insecure_application_token_is_refused(string token, string application, string expected)
    {
        var problem = Assert.Single(new HttpOptions { Token = token, ApplicationToken = application }.Problems());

        Assert.Contains(expected, problem);
        Assert.DoesNotContain(application, problem);
    }
}
