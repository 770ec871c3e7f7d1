namespace OrleansPbft.Weaver;

/// <summary>
/// Reports the regular expressions that run inside .NET, where their backtracking cannot be counted against the work
/// limit of a grain call. The code of a <c>[GeneratedRegex]</c> is in the application, and is counted.
/// </summary>
internal static class RegexRules
{
    /// <summary>Where the source generator of <c>[GeneratedRegex]</c> puts a class for each pattern.</summary>
    public const string GeneratedNamespace = "System.Text.RegularExpressions.Generated";

    private const string Problem =
        "The build cannot count the backtracking of this regular expression, so some inputs may take very long.";

    /// <summary>Checks the field that holds the instance of a <c>[GeneratedRegex]</c>.</summary>
    /// <remarks>For a pattern that the generator does not support, the field holds an ordinary Regex.</remarks>
    public static Violation? CheckGenerated(FieldDefinition instance) =>
        instance.FieldType.Namespace == GeneratedNamespace
            ? null
            : new(
                Rules.Backtracking,
                $"{Problem} The compiler has generated no code for it (SYSLIB1044). Leave out NonBacktracking, and backreferences that ignore case."
            );

    /// <summary>Checks a call of .NET that may take a pattern.</summary>
    public static Violation? Check(MethodDefinition user, Instruction call, MethodDefinition called)
    {
        if (
            called.DeclaringType.Name != "Regex"
            || OperandStack.ProducersOf(user, call, "pattern") is not [_, ..] sources
        )
            return null;
        return user.IsStaticConstructor() || sources.TrueForAll(static source => source.OpCode == OpCodes.Ldstr)
            ? new(Rules.Backtracking, $"{Problem} Use [GeneratedRegex], whose steps are counted.")
            : new(
                Rules.Uncounted,
                "Make the pattern a constant, in a [GeneratedRegex]. The cost of a pattern that a call computes has no limit."
            );
    }
}
