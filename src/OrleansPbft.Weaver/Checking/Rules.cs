namespace OrleansPbft.Weaver;

/// <summary>The ids and texts of docs/guides/determinism.md#errors-and-warnings.</summary>
internal static class Rules
{
    public const string Random = "PBFT002";
    public const string Machine = "PBFT005";
    public const string Rounding = "PBFT006";
    public const string HashCode = "PBFT007";
    public const string Globalization = "PBFT008";
    public const string StaticState = "PBFT009";
    public const string ProcessState = "PBFT010";
    public const string Unknown = "PBFT011";
    public const string Uncounted = "PBFT012";
    public const string GrainClass = "PBFT013";
    public const string Orleans = "PBFT014";
    public const string LostValue = "PBFT015";
    public const string HashOrder = "PBFT016";
    public const string Backtracking = "PBFT017";
    public const string ForgottenRule = "PBFT018";
    public const string Private = "PBFT019";

    private const string Trust = "If it is equal at every replica and ends soon, mark the calling method [Trusted].";

    private static readonly Dictionary<string, (string Reason, string Advice)> Texts = new()
    {
        ["PBFT001"] = ("reads the machine's clock", "Use Now, or DateTime.UtcNow: both give the agreed time."),
        [Random] = ("gives each replica different random values", "Use Random.Shared or Guid.NewGuid()."),
        ["PBFT003"] = ("depends on threads or timers", "Use await and Task.WhenAll, or a reminder for later work."),
        ["PBFT004"] = (
            "would do input or output at every replica",
            "Let the caller do it and pass the outcome as an argument, or keep the data in State."
        ),
        [Machine] = ("depends on the machine", "Use a constant, an argument, UTC or the invariant culture."),
        [Rounding] = ("may round differently on other processors", "Use integers, decimal or BigInteger."),
        [HashCode] = (
            "differs between processes",
            "Use it only in a GetHashCode method. For a lasting hash, use SHA256.HashData."
        ),
        [HashOrder] = (
            "is in the order of hash codes, which differs between processes",
            "Enumerate set.Order() or dictionary.ToImmutableSortedDictionary(). If the keys are not comparable, declare a HashSet or a Dictionary."
        ),
        [Globalization] = (
            "depends on the machine's ICU library",
            "Use StringComparison.Ordinal or StringComparer.Ordinal."
        ),
        [StaticState] = ("changes data that outlasts the call, and cannot be rolled back", "Keep the data in State."),
        [ProcessState] = ("keeps data from call to call that the replicas do not share", "Keep the data in State."),
        [Unknown] = ("is not on the allow-list, so the build neither knows its result nor counts its work", Trust),
        [Uncounted] = ("has a cost that cannot be counted", Trust),
        [Orleans] = ("would act outside of the transaction", "Let the caller do it."),
    };

    /// <summary>
    /// True for the rules about code that may well be right. If such code does differ between replicas, only its call
    /// fails. The other rules are errors: that code is surely wrong, or its work cannot be limited.
    /// </summary>
    public static bool IsWarning(string rule) =>
        rule is Rounding or Globalization or ProcessState or Unknown or HashOrder or Backtracking;

    /// <summary>Creates the violation of a rule by a member or type. Without advice, the rule's default advice is given.</summary>
    public static Violation Refuse(string rule, MemberReference member, string? advice = null) =>
        new(rule, $"'{NameOf(member)}' {Texts[rule].Reason}. {advice ?? Texts[rule].Advice}")
        {
            Cause = rule + (member.DeclaringType ?? member).FullName,
        };

    /// <summary>The name of a member as the source has it, also for lambdas and the fields behind properties.</summary>
    public static string NameOf(MemberReference member) =>
        member switch
        {
            TypeReference type => type.PlainName(),
            { Name: ".ctor" } => $"new {member.DeclaringType.PlainName()}",
            { Name: ".cctor" } => $"static {member.DeclaringType.PlainName()}()",
            _ => $"{NameOf(Speakable(member.DeclaringType))}.{AllowList.NameOf(SourceNameOf(member))}",
        };

    /// <summary>
    /// Returns the type itself, or for a compiler-generated closure or state machine the enclosing type in the source.
    /// </summary>
    public static TypeReference Speakable(TypeReference type) =>
        type.IsUnspeakable() && type.DeclaringType is { } outer ? Speakable(outer) : type;

    private static string SourceNameOf(MemberReference member) =>
        new[] { member.Name, member.DeclaringType.Name }
            .Where(static name => name.StartsWith('<'))
            .Select(static name => name.TrimStart('<').Split('>')[0])
            .FirstOrDefault(static name => name.Length > 0)
        ?? member.Name;
}

/// <summary>A breach of a rule by grain code. Together with a source location, it becomes an error or a warning.</summary>
internal sealed record Violation(string Rule, string Message)
{
    /// <summary>The key for removing duplicates: a statement gets one diagnostic for each cause.</summary>
    public string Cause { get; init; } = Message;
}
