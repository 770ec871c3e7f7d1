namespace OrleansPbft.Weaver;

/// <summary>An index from fields and methods to the instructions that refer to them.</summary>
internal sealed class MemberUses(IEnumerable<ModuleDefinition> modules)
{
    private readonly ILookup<string, InstructionSite> _uses = modules
        .SelectMany(static module => module.UserTypes())
        .SelectMany(static type => type.Methods)
        .Where(static method => method.HasBody)
        .SelectMany(static method =>
            method.Body.Instructions.Select(instruction => new InstructionSite(method, instruction))
        )
        .Where(static place => place.Instruction.Operand is FieldReference or MethodReference)
        .ToLookup(static place => ((MemberReference)place.Instruction.Operand).Name);

    public IEnumerable<InstructionSite> Of(IMemberDefinition member) =>
        Of(member.Name).Where(use => ((MemberReference)use.Instruction.Operand).Resolve() == member);

    /// <summary>The instructions that name any field or method with this name.</summary>
    public IEnumerable<InstructionSite> Of(string name) => _uses[name];
}

internal sealed record InstructionSite(MethodDefinition Method, Instruction Instruction);
