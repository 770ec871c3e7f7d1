using System.Runtime.CompilerServices;

namespace OrleansPbft.Weaver;

/// <summary>Queries and edits of compiled code that Mono.Cecil lacks.</summary>
internal static class CecilExtensions
{
    private static readonly ConditionalWeakTable<ModuleDefinition, object> PlatformModules = [];

    /// <summary>The types of a module, except for the serializers and proxies that Orleans generates.</summary>
    public static IEnumerable<TypeDefinition> UserTypes(this ModuleDefinition module) =>
        module
            .GetTypes()
            .Where(static type => !type.Outermost().Namespace.StartsWith("OrleansCodeGen", StringComparison.Ordinal));

    /// <summary>
    /// True for the platform: .NET, Orleans, NodaTime, OrleansPbft, and any reference assembly. The build judges
    /// members of the platform by AllowList.txt, and reads the code of all other assemblies.
    /// </summary>
    public static bool IsPlatform(this ModuleDefinition module) =>
        (bool)
            PlatformModules.GetValue(module, static module =>
                module.Assembly.Name.Name == "NodaTime" || module.Assembly.CustomAttributes.Any(MarksPlatform)
            );

    public static bool Has(this ICustomAttributeProvider member, string attribute) =>
        member.HasCustomAttributes && member.CustomAttributes.Any(applied => applied.AttributeType.Name == attribute);

    /// <summary>True if the member, its property or a type around it is marked [Trusted], or its assembly is trusted.</summary>
    public static bool IsTrusted(this IMemberDefinition member) =>
        member.IsMarkedTrusted()
        || (member.DeclaringType?.IsTrusted() ?? ((TypeDefinition)member).Module.IsTrusted())
        || (
            member is MethodDefinition { IsSpecialName: true } method
            && method.DeclaringType.Properties.Any(property =>
                (property.GetMethod == method || property.SetMethod == method) && property.IsTrusted()
            )
        )
        || (member is MethodDefinition accessor && ExtensionProperties.Find(accessor)?.IsMarkedTrusted() == true);

    public static bool IsTrusted(this ModuleDefinition module) =>
        ((References)module.AssemblyResolver).Trusted.Contains(module.Assembly.Name.Name);

    public static bool IsMarkedTrusted(this ICustomAttributeProvider member) =>
        member.CustomAttributes.Any(static attribute =>
            attribute.AttributeType.FullName == $"{RuntimeLibrary.PublicNamespace}.TrustedAttribute"
        );

    public static IEnumerable<ParameterDefinition> InjectedParameters(this TypeDefinition type) =>
        type
            .Methods.Where(static method => method is { IsConstructor: true, IsPublic: true })
            .SelectMany(static constructor => constructor.Parameters);

    /// <summary>True for closures, state machines and other types that C# code cannot name.</summary>
    public static bool IsUnspeakable(this TypeReference type) =>
        type.Name.StartsWith('<') || type.DeclaringType?.IsUnspeakable() == true;

    public static bool IsDelegate(this TypeDefinition type) => type.BaseType?.FullName == "System.MulticastDelegate";

    public static bool IsStaticConstructor(this MethodDefinition method) =>
        method is { IsConstructor: true, IsStatic: true };

    public static TypeReference Outermost(this TypeReference type) => type.DeclaringType?.Outermost() ?? type;

    public static string PlainName(this TypeReference type) => type.Name.Split('`')[0];

    /// <summary>The named types in a type: its element type and its type arguments, at any depth.</summary>
    public static IEnumerable<TypeReference> Parts(this TypeReference type) =>
        type switch
        {
            GenericParameter or FunctionPointerType => [],
            GenericInstanceType generic => [generic.ElementType, .. generic.GenericArguments.SelectMany(Parts)],
            TypeSpecification specification => specification.ElementType.Parts(),
            _ => [type],
        };

    /// <summary>Resolves <see cref="Parts"/>, and leaves out the types of the platform (<see cref="IsPlatform"/>).</summary>
    public static IEnumerable<TypeDefinition> UserParts(this TypeReference type) =>
        type.Parts().Select(static part => part.Resolve()).Where(static part => part?.Module.IsPlatform() == false);

    /// <summary>The base class, if any, and the interfaces that a type declares.</summary>
    public static IEnumerable<TypeReference> Parents(this TypeDefinition type) =>
        type
            .Interfaces.Select(static implemented => implemented.InterfaceType)
            .Prepend(type.BaseType)
            .OfType<TypeReference>();

    public static IEnumerable<FieldDefinition> InstanceFields(this TypeDefinition type) =>
        type.Fields.Where(static field => !field.IsStatic);

    /// <summary>The types of the values in an instance field. The <c>object</c> field of a union holds its cases.</summary>
    public static IEnumerable<TypeReference> HeldTypes(this FieldDefinition field)
    {
        var owner = field.DeclaringType;
        if (field.FieldType.MetadataType != MetadataType.Object || !owner.Has("UnionAttribute"))
            return [field.FieldType];

        // A hand-written union may declare its cases by the factory methods of a nested interface.
        return owner
            .Methods.Where(static method => method.IsConstructor)
            .Concat(
                owner
                    .NestedTypes.Where(static nested => nested.Name == "IUnionMembers")
                    .SelectMany(static members => members.Methods)
                    .Where(static method => method.Name == "Create")
            )
            .Where(static method => method is { IsPublic: true, Parameters.Count: 1 })
            .Select(static method => method.Parameters[0].ParameterType)
            .Select(static type => type is ByReferenceType reference ? reference.ElementType : type)
            .DefaultIfEmpty(field.FieldType);
    }

    public static IList<TypeReference> TypeArguments(this MemberReference member) =>
        member is IGenericInstance generic ? generic.GenericArguments : Array.Empty<TypeReference>();

    /// <summary>
    /// Substitutes the type arguments of a member reference into a type of the member's signature, and drops
    /// <c>ref</c>. For example, the result of <c>List&lt;int&gt;.get_Item</c> becomes <c>int</c>.
    /// </summary>
    public static TypeReference At(this TypeReference type, MemberReference use)
    {
        switch (type)
        {
            case GenericParameter open:
                var owner = open.Type == GenericParameterType.Method ? use : use.DeclaringType;
                return owner.TypeArguments().ElementAtOrDefault(open.Position) ?? open;
            case GenericInstanceType generic:
                var closed = new GenericInstanceType(generic.ElementType);
                foreach (var argument in generic.GenericArguments)
                    closed.GenericArguments.Add(argument.At(use));
                return closed;
            case ArrayType array:
                return new ArrayType(array.ElementType.At(use), array.Rank);
            case ByReferenceType or IModifierType:
                return ((TypeSpecification)type).ElementType.At(use);
            default:
                return type;
        }
    }

    /// <summary>
    /// Substitutes a call's type arguments into a type of its signature, and imports the result into the calling
    /// module, so that new instructions can use the type.
    /// </summary>
    public static TypeReference Close(this TypeReference type, MethodReference call)
    {
        switch (type)
        {
            case GenericParameter:
                return type.At(call);
            case GenericInstanceType generic:
                var closed = new GenericInstanceType(generic.ElementType.Close(call));
                foreach (var argument in generic.GenericArguments)
                    closed.GenericArguments.Add(argument.Close(call));
                return closed;
            case ArrayType array:
                return new ArrayType(array.ElementType.Close(call), array.Rank);
            case ByReferenceType reference:
                return new ByReferenceType(reference.ElementType.Close(call));
            case PointerType pointer:
                return new PointerType(pointer.ElementType.Close(call));
            case IModifierType modified:
                return modified.ElementType.Close(call);
            default:
                return call.Module.ImportReference(type);
        }
    }

    public static MethodReference Instantiate(this MethodReference method, IEnumerable<TypeReference> typeArguments)
    {
        if (!method.HasGenericParameters)
            return method;
        var instance = new GenericInstanceMethod(method);
        foreach (var argument in typeArguments)
            instance.GenericArguments.Add(argument);
        return instance;
    }

    /// <summary>
    /// Marks a reference to a struct as a value type, which is required before writing the type into a signature. Cecil
    /// omits that mark from types that it has seen only as operands of instructions.
    /// </summary>
    public static TypeReference ForSignature(this TypeReference type)
    {
        if (
            type is { IsValueType: false, IsArray: false, IsGenericParameter: false }
            && type.Resolve()?.IsValueType == true
        )
            type.GetElementType().IsValueType = true;
        return type;
    }

    public static Instruction[] Targets(this Instruction instruction) =>
        instruction.Operand switch
        {
            Instruction target => [target],
            Instruction[] targets => targets,
            _ => [],
        };

    /// <summary>Replaces an instruction. Jumps to that instruction then lead to the start of the replacement.</summary>
    public static void Expand(this ILProcessor il, Instruction instruction, IReadOnlyList<Instruction> replacement)
    {
        (instruction.OpCode, instruction.Operand) = (replacement[0].OpCode, replacement[0].Operand);
        foreach (var next in replacement.Skip(1).Reverse())
            il.InsertAfter(instruction, next);
    }

    /// <summary>Inserts code before an instruction. Jumps to that instruction then lead to the inserted code.</summary>
    public static void Prepend(this ILProcessor il, Instruction instruction, params IEnumerable<Instruction> added)
    {
        var moved = Instruction.Create(OpCodes.Nop);
        (moved.OpCode, moved.Operand) = (instruction.OpCode, instruction.Operand);
        il.Expand(instruction, [.. added, moved]);
    }

    /// <summary>True for <c>base(...)</c> and for <c>base.Method(...)</c> of a virtual method.</summary>
    public static bool CallsBaseClass(this Instruction call) =>
        call.OpCode == OpCodes.Call
        && ((MethodReference)call.Operand).Resolve()
            is { DeclaringType: { IsValueType: false, IsSealed: false } } method
        && (method.IsConstructor || method.IsVirtual);

    private static bool MarksPlatform(CustomAttribute attribute) =>
        attribute.AttributeType.Name switch
        {
            "ReferenceAssemblyAttribute" => true,
            "AssemblyCompanyAttribute" => attribute.ConstructorArguments[0].Value
                is "Microsoft"
                    or "Microsoft Corporation",
            "AssemblyMetadataAttribute" => attribute.ConstructorArguments[0].Value is "OrleansPbft.Library",
            _ => false,
        };
}
