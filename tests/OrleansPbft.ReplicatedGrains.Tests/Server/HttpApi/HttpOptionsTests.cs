using OrleansPbft.Server;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class HttpOptionsTests
{
    [Theory]
    [InlineData(CallerEchoSilo.Operator, CallerEchoSilo.Operator, "must differ")]
    [InlineData(CallerEchoSilo.Operator, "short", "Http:ApplicationToken must be 16 to 256")]
    public void An_insecure_application_token_is_refused(string token, string application, string expected)
    {
        var problem = Assert.Single(new HttpOptions { Token = token, ApplicationToken = application }.Problems());

        Assert.Contains(expected, problem);
        Assert.DoesNotContain(application, problem);
    }

    [Theory]
    [InlineData(CallerEchoSilo.Operator, "must differ")]
    [InlineData(CallerEchoSilo.Application, "must differ")]
    [InlineData("web short", "Http:ClientToken must be 16 to 256")]
    public void An_insecure_client_token_is_refused(string client, string expected)
    {
        var options = new HttpOptions
        {
            Token = CallerEchoSilo.Operator,
            ApplicationToken = CallerEchoSilo.Application,
            ClientToken = client,
        };

        Assert.Contains(expected, Assert.Single(options.Problems()));
    }
}
