using System.Runtime.CompilerServices;
using System.Runtime.ExceptionServices;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace OrleansPbft.Server.Tests;

/// <summary>A stack has one frame on each line, and no text of a caller begins a line.</summary>
public sealed class LogFormatterTests
{
    private const string Forgery =
        "\n   at Forged()\r\n12:00:00 crit: Forged\r ---> Forged\u2028Forged\u0085Forged\e[2J";

    [Fact]
    public void Each_frame_and_each_exception_has_a_line()
    {
        var inner = new InvalidOperationException("outer", Thrown(new FormatException("inner")));

        var lines = Format("Failed.", Thrown(new AggregateException(inner, new TimeoutException("late"))));

        Assert.Collection(
            lines,
            static line => Assert.EndsWith("warn: Silo[7] Failed.", line, StringComparison.Ordinal),
            static line =>
                Assert.Equal(" ---> System.AggregateException: One or more errors occurred. (outer) (late)", line),
            IsFrame("Throw"),
            IsFrame(nameof(Thrown)),
            static line => Assert.Equal(" ---> System.InvalidOperationException: outer", line),
            static line => Assert.Equal(" ---> System.FormatException: inner", line),
            IsFrame("Throw"),
            IsFrame(nameof(Thrown)),
            static line => Assert.Equal(" ---> System.TimeoutException: late", line)
        );

        static Action<string> IsFrame(string method) =>
            line =>
                Assert.Matches(
                    $@"^   at [\w.]+\.{method}\(Exception failure\) in .*LogFormatterTests.cs:line \d+$",
                    line
                );
    }

    [Theory]
    [InlineData("key")]
    [InlineData("message")]
    [InlineData("inner")]
    [InlineData("aggregate")]
    [InlineData("overridden")]
    [InlineData("remote")]
    public void The_text_of_a_caller_is_shown_but_adds_no_line(string place)
    {
        var lines = FormatWith(Forgery);

        Assert.Equal(FormatWith("harmless").Length, lines.Length);
        Assert.Contains(lines, static line => line.Contains(@"\n   at Forged()\n12:00:00", StringComparison.Ordinal));
        Assert.DoesNotContain(string.Concat(lines), static character =>
            char.IsControl(character) || character == '\u2028'
        );

        string[] FormatWith(string text) =>
            Format(
                place == "key" ? $"Account/{text} failed." : "Failed.",
                Thrown(
                    place switch
                    {
                        "message" => new FormatException(text),
                        "inner" => new FormatException("outer", Thrown(new FormatException(text))),
                        "aggregate" => new AggregateException(new FormatException(), new FormatException(text)),
                        "overridden" => new ForgingException(text),
                        "remote" => ExceptionDispatchInfo.SetRemoteStackTrace(new FormatException(), text),
                        _ => new FormatException(),
                    }
                )
            );
    }

    private static string[] Format(string message, Exception failure)
    {
        using var written = new StringWriter { NewLine = "\n" };
        var entry = new LogEntry<string>(LogLevel.Warning, "Silo", 7, message, failure, static (text, _) => text);
        new LogFormatter().Write(entry, scopeProvider: null, written);
        return $"{written}".Split('\n')[..^1];
    }

    private static Exception Thrown(Exception failure)
    {
        try
        {
            return Throw(failure);
        }
        catch (Exception thrown) when (thrown == failure)
        {
            return thrown;
        }
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static Exception Throw(Exception failure) => throw failure;

    private sealed class ForgingException(string text) : Exception
    {
        public override string StackTrace => text;

        public override string ToString() => text;
    }
}
