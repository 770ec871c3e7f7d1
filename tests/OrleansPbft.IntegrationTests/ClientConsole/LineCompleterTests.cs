using OrleansPbft.ClientConsole.Prompt;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>
/// What Tab offers at the prompt: the arguments that the commands accept, and the names that this session has seen.
/// </summary>
public sealed class LineCompleterTests
{
    private readonly ConsoleProgramFixture _console = new();

    [Theory]
    [InlineData("sta", "status")]
    [InlineData("he", "help")]
    [InlineData("d", "delete demo docs doctor")]
    [InlineData("help sta", "status")]
    [InlineData("help keys s", "sealing show sign silo")]
    [InlineData(
        "keys ",
        "admin allow assemble client consent id identity init journal list member remove sealing show sign silo token"
    )]
    [InlineData("cluster ", "import journal list recover rehearse start stop upgrade")]
    [InlineData("cluster journal inspect --kin", "--kind")]
    [InlineData("cluster journal inspect --kind Prep", "Prepared")]
    [InlineData("put --i", "--if-version")]
    [InlineData("put --if-version=3 --if", "")]
    [InlineData("put --if-version 3 --if", "")]
    [InlineData("status --w", "--watch")]
    [InlineData("status --watch --", "--circle --config --endpoint --help --interval --json --key --timeout")]
    [InlineData("--end", "--endpoint")]
    [InlineData("--endpoint http://127.0.0.1:9 stat", "status")]
    [InlineData("keys init --access ", "Listed Open")]
    [InlineData("keys init --access=L", "--access=Listed")]
    [InlineData("demo li", "lie")]
    [InlineData("demo lie --p", "--pause")]
    [InlineData("fault ", "0 1 2 3 list")]
    [InlineData("fault 2 l", "lie")]
    [InlineData("fault 2 c", "censor: censor:me corrupt crash")]
    [InlineData("fault 2 he", "heal")]
    [InlineData("fault 2 lie ", "")]
    [InlineData("get gr", "greeting groups")]
    [InlineData("get --ordered gr", "greeting groups")]
    [InlineData("put gre", "greeting")]
    [InlineData("list g", "greeting groups")]
    [InlineData("list --after gro", "groups")]
    [InlineData("get 'two", "two words")]
    [InlineData("put greeting gr", "")]
    [InlineData("put -- --", "")]
    [InlineData("call ", "Account Lot")]
    [InlineData("call Account gre", "greeting")]
    [InlineData("call Account alice ", "Balance Deposit")]
    [InlineData("call --id a Lot lamp B", "Bid")]
    [InlineData("call Nothing alice ", "")]
    [InlineData("trace l", "last list")]
    [InlineData("completion ", "bash fish powershell zsh")]
    [InlineData("nothing ", "")]
    public void Tab_offers_the_words_that_fit_the_line(string line, string words) =>
        Assert.Equal(words, string.Join(' ', _console.Completer.Complete(line).Words));

    [Fact]
    public void Tab_completes_the_common_prefix_of_all_candidates()
    {
        var completions = _console.Completer.Complete("get gr");

        Assert.Equal((4, "gr"), (completions.Start, completions.CommonBeginning));
        Assert.Equal("", new Completions(0, []).CommonBeginning);
    }

    /// <summary>The console's commands, and a session that has seen some names.</summary>
    private sealed class ConsoleProgramFixture
    {
        public ConsoleProgramFixture()
        {
            var context = new Commands.CommandContext(
                new(TextWriter.Null),
                new(TextReader.Null, TextWriter.Null, TextWriter.Null)
            );
            foreach (var key in (string[])["groups", "greeting", "two words"])
                context.Seen.SeeKey(key);
            context.Seen.Replicas = 4;
            context.Seen.Grains =
            [
                new("Account", "String", [new("Balance", [], "", true), new("Deposit", [], "", false)], [], []),
                new("Lot", "String", [new("Bid", [], "", false)], [], []),
            ];
            Completer = new(new Commands.ConsoleRoot(context), CommandPrompt.Words);
        }

        public LineCompleter Completer { get; }
    }
}
