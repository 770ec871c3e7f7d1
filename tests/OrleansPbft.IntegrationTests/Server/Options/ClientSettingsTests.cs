using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using OrleansPbft.ClientConsole;

namespace OrleansPbft.Server.Tests;

/// <summary>The silo and the console refuse the same names in the section that they share with applications.</summary>
public sealed class ClientSettingsTests
{
    [Theory]
    [InlineData("Pbft:Client:Confg", "Did you mean Config?")]
    [InlineData("Pbft:Client:OpenAcess", "Did you mean OpenAccess?")]
    [InlineData("Pbft:Client:Transport:MaxSilense", "Did you mean Transport:MaxSilence?")]
    [InlineData("Pbft:Client:Token:0", "Did you mean Token?")]
    [InlineData("Pbft:Client:Colour", "Remove it")]
    [InlineData("Pbft:Clinet:Config", "Did you mean Pbft:Client:Config?")]
    [InlineData("Pfbt:Client:Config", "Did you mean Pbft:Client:Config?")]
    public void A_misspelt_setting_is_refused_without_its_value(string key, string advice)
    {
        var ofConsole = Assert.Throws<InvalidDataException>(() => new ConsoleSettings(With(key))).Message;

        Assert.StartsWith($"{key} is not a setting. {advice}", ofConsole, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", ofConsole, StringComparison.Ordinal);
        Assert.Contains(ofConsole, ProblemsOfSilo(key));
    }

    [Theory]
    [InlineData(ConsoleSettings.EndpointKey)]
    [InlineData(ConsoleSettings.FolderKey)]
    [InlineData(ConsoleSettings.TokenKey)]
    [InlineData(Gateway.OpenAccessSetting.Key)]
    [InlineData("PBFT:CLIENT:KEYFILE")]
    [InlineData("Pbft:Client:Endpoints:1")]
    [InlineData("Pbft:Client:Transport:MaxSilence")]
    [InlineData("Shop:Client:Config")]
    public void A_setting_of_another_program_is_accepted(string key)
    {
        Assert.Null(new ConsoleSettings(With(key)).FindProblemWithTarget());
        Assert.Empty(ProblemsOfSilo(key));
    }

    [Theory]
    [InlineData("Pbft:Client:Folder")]
    [InlineData("Pbft:Client:Endpoints:0")]
    public void The_console_does_not_take_its_default_cluster_if_an_applications_setting_names_one(string key) =>
        Assert.Contains(key, new ConsoleSettings(With(key)).FindProblemWithTarget(), StringComparison.Ordinal);

    private static IConfigurationRoot With(string key) =>
        new ConfigurationBuilder().AddInMemoryCollection([new(key, "secret")]).Build();

    private static List<string> ProblemsOfSilo(string key)
    {
        var options = new PbftOptions();
        options.Bind(With(key), Host.CreateEmptyApplicationBuilder(new()).Environment);
        return options.ConfigurationProblems;
    }
}
