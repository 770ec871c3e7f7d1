using System.Text.RegularExpressions;
using Mono.Cecil;
using Mono.Cecil.Cil;

namespace OrleansPbft.Weaver;

/// <summary>Accepts the regular expressions that are constant, and can run without backtracking.</summary>
internal static class RegexRules
{
    private const string Generated = "GeneratedRegexAttribute";

    /// <summary>True for a method or property that the compiler implements with a <see cref="Regex"/>.</summary>
    public static bool IsGenerated(MethodDefinition method) => AttributeOf(method) is not null;

    public static Violation? CheckGenerated(MethodDefinition method) =>
        CheckPattern((string)AttributeOf(method)!.ConstructorArguments[0].Value);

    /// <summary>Checks a call of .NET. Compiling a pattern takes milliseconds, so it must happen once for each.</summary>
    public static Violation? Check(MethodDefinition user, Instruction call, MethodDefinition called)
    {
        if (
            called.DeclaringType.Name != nameof(Regex)
            || called.Parameters.FirstOrDefault(static one => one.Name == "pattern") is not { } pattern
        )
            return null;
        var sources = OperandStack.ProducersOf(user, call, pattern.Index).ToList();
        return sources.TrueForAll(static one => one.OpCode == OpCodes.Ldstr)
                ? sources
                    .Select(static one => CheckPattern((string)one.Operand))
                    .FirstOrDefault(static one => one is not null)
            : user.IsStaticConstructor() ? null
            : new(
                Rules.Uncounted,
                "Make the pattern a constant, or keep the Regex in a static readonly field. What it costs to compile a pattern cannot be counted."
            );
    }

    private static CustomAttribute? AttributeOf(MethodDefinition method) =>
        method
            .DeclaringType.Properties.Where(one => one.GetMethod == method)
            .SelectMany(static one => one.CustomAttributes)
            .Concat(method.CustomAttributes)
            .FirstOrDefault(static one => one.AttributeType.Name == Generated);

    private static Violation? CheckPattern(string pattern)
    {
        try
        {
            _ = new Regex(pattern, RegexOptions.NonBacktracking);
            return null;
        }
        catch (NotSupportedException unsupported)
        {
            return new(
                Rules.Uncounted,
                $"Rewrite the regular expression {pattern}, or mark the calling method [Trusted]. The engine that runs in linear time refuses it: {unsupported.Message}"
            );
        }
        catch (ArgumentException)
        {
            return null; // it may need an option to be valid, and otherwise fails alike at every replica
        }
    }
}
