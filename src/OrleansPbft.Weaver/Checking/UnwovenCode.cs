namespace OrleansPbft.Weaver;

/// <summary>
/// Decides whether grains may call a library that is not woven. They may call code without loops, recursion, new
/// arrays, and calls that need a charge or a replacement.
/// </summary>
internal sealed class UnwovenCode(ModuleDefinition project, TypeHierarchy types, RuntimeLibrary runtime)
{
    public bool Contains(ModuleDefinition module) => module != project && !ModuleRewriter.IsRewritten(module);

    /// <summary>Combines all violations in one library into one error, because they have the same remedy.</summary>
    public static BuildDiagnostic Summarize(
        ModuleDefinition library,
        IReadOnlyList<(Origin Origin, Violation Violation)> found
    )
    {
        var name = library.Assembly.Name.Name;
        var examples = found
            .Select(static problem => problem.Violation)
            .DistinctBy(static violation => violation.Rule)
            .OrderBy(static violation => violation.Rule, StringComparer.Ordinal)
            .Take(3)
            .Select(static violation => violation.Message.Split(". ")[0].TrimEnd('.'));
        var first = found
            .Select(static problem => problem.Origin)
            .MinBy(static origin => (origin.Location.File, origin.Location.Line))!;
        return new(
            first.Location,
            Rules.Uncounted,
            $"Add [assembly: TrustedAssembly(\"{name}\")] to this project, if all that your grains use of {name} has the same result at every replica and ends soon. "
                + "The build then neither checks nor counts that library. If it is a project of your own, let it reference the package OrleansPbft and set <PbftWeave>true</PbftWeave> instead. "
                + $"In what {first.Grain.PlainName()} uses of it, the build has found: {string.Join("; ", examples)}."
        );
    }

    public bool Contains(MethodDefinition method) =>
        Contains(method.Module) && method.HasBody && !IsBoundedRecordMember(method);

    public Violation? Check(MethodDefinition method, CallGraph calls)
    {
        if (!Contains(method))
            return null;

        // A static constructor does not run again when its own code uses the class.
        var reason = calls
            .CalleesOf(method, callee => Contains(callee) && !callee.IsStaticConstructor())
            .Contains(method)
            ? "is recursive"
            : method
                .Body.Instructions.Select(instruction => FindReason(method, instruction))
                .FirstOrDefault(static reason => reason is not null);
        return reason is null
            ? null
            : new(Rules.Uncounted, $"'{Rules.NameOf(method)}' {reason}, which the build cannot count.");
    }

    private string? FindReason(MethodDefinition method, Instruction instruction) =>
        instruction switch
        {
            _ when instruction.Targets().Any(target => target.Offset <= instruction.Offset) => "has a loop",
            { OpCode.Code: Code.Newarr or Code.Localloc }
            or { Operand: MethodReference { DeclaringType.IsArray: true, Name: ".ctor" } } => "makes an array",
            { Operand: MethodReference called } when CallPlan.Of(instruction, runtime, method) is not null =>
                $"calls {Rules.NameOf(called)}",
            { OpCode.Code: Code.Callvirt or Code.Ldvirtftn, Operand: MethodReference called }
                when called.Resolve() is { IsVirtual: true, IsFinal: false } =>
                $"may recurse through {Rules.NameOf(called)}",
            _ => null,
        };

    /// <summary>
    /// True for a generated member, such as Equals, of a record that cannot contain itself. Such a member cannot
    /// recurse without end.
    /// </summary>
    private bool IsBoundedRecordMember(MethodDefinition method)
    {
        if (!method.Has("CompilerGeneratedAttribute") || method.Name.StartsWith('<'))
            return false;
        var record = types.AncestorsOf(method.DeclaringType);
        var seen = new HashSet<TypeDefinition>();
        return !HoldsRecord(method.DeclaringType);

        bool HoldsRecord(TypeDefinition type) =>
            type.InstanceFields()
                .SelectMany(CecilExtensions.HeldTypes)
                .SelectMany(CecilExtensions.Parts)
                .Select(static part => part.Resolve())
                .Any(part =>
                    part is not null
                    && (record.Contains(part) || (!part.Module.IsPlatform() && seen.Add(part) && HoldsRecord(part)))
                );
    }
}
