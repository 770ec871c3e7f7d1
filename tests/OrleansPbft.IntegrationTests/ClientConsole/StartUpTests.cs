using OrleansPbft.ClientConsole.Tests.Support;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>A single command leaves out the work that only other commands need.</summary>
public sealed class StartUpTests
{
    [Fact]
    public void Only_the_requested_command_and_the_key_value_commands_are_built()
    {
        string[] store = ["put", "get", "delete", "incr", "list"];

        Assert.All(TestRoot.Create().Subcommands, command =>
        {
            var defined = TestRoot.Create(["--json", command.Name]).Subcommands.Select(static found => found.Name);
            Assert.Equal(store.Union([command.Name]), defined);
        });
    }

    [Fact]
    public async Task An_answer_is_serialized_only_when_its_JSON_is_needed()
    {
        var serialized = 0;
        var items = Enumerable.Range(0, 1).Select(_ => ++serialized);
        var output = CommandOutput.Done(["done"], new { items }).WithMember("ledgerIndex", 7L);

        await output.WriteAsync(new(TextReader.Null, TextWriter.Null, TextWriter.Null), asJson: false);

        Assert.Equal(0, serialized);
        Assert.Equal("""{"items":[1],"ledgerIndex":7}""", output.Json.ToJsonString());
    }
}
