using System.Text.RegularExpressions;
using Mono.Cecil;
using Mono.Cecil.Cil;
using Mono.Cecil.Rocks;
using Op = Mono.Cecil.Cil.Code;

namespace OrleansPbft.Weaver;

/// <summary>One method that must count what it does.</summary>
internal sealed partial class CountedMethod
{
    /// <summary>Methods of libraries that are told for how many elements to make room.</summary>
    private static readonly HashSet<string> Sized =
    [
        "PadLeft",
        "PadRight",
        "Range",
        "Repeat",
        "EnsureCapacity",
        "set_Capacity",
        "set_Length",
        "Resize",
    ];

    private readonly MethodDefinition _method;
    private readonly MeterCalls _calls;
    private readonly ILProcessor _il;

    public CountedMethod(MethodDefinition method, MeterCalls calls)
    {
        (_method, _calls) = (method, calls);
        _il = method.Body.GetILProcessor();
    }

    private Mono.Collections.Generic.Collection<Instruction> Code => _method.Body.Instructions;

    public void Rewrite()
    {
        _method.Body.SimplifyMacros(); // short jumps may become long ones
        var isLog = _method.CustomAttributes.Any(static one => one.AttributeType.Name == "LoggerMessageAttribute");
        if (isLog || _method is { IsConstructor: true, IsStatic: true })
            PauseInside();
        else
            Count();
        _method.Body.OptimizeMacros();
    }

    private void Count()
    {
        var depth = AddVariable(_calls.Int32);
        var original = Code.ToArray();
        var places = original.Index().ToDictionary(static one => one.Item, static one => one.Index);
        var loops = original
            .SelectMany(one => Targets(one).Select(target => (From: places[target], To: places[one])))
            .Where(static loop => loop.From <= loop.To)
            .ToArray();
        foreach (var instruction in original)
        {
            switch (instruction.OpCode.Code)
            {
                case Op.Ret:
                    Before(instruction, Load(depth), Call(_calls.Leave));
                    break;
                case Op.Newarr when !IsKeptForever(instruction):
                    Before(instruction, Call(_calls.Allocate));
                    break;
                case Op.Localloc:
                    var isInLoop = loops.Any(loop => loop.From <= places[instruction] && places[instruction] < loop.To);
                    Before(instruction, Call(isInLoop ? _calls.StackInLoop : _calls.Stack));
                    break;
                // What follows the call comes after it.
                case Op.Tail:
                    (instruction.OpCode, instruction.Operand) = (OpCodes.Nop, null);
                    break;
                case Op.Throw:
                    Before(instruction, Call(_calls.Throw));
                    break;
                case Op.Call
                or Op.Callvirt
                or Op.Newobj
                    when instruction.Operand is MethodReference { DeclaringType.Scope: AssemblyNameReference } called:
                    CountCall(instruction, called);
                    break;
                default:
                    if (Targets(instruction).Any(target => places[target] <= places[instruction]))
                        Before(instruction, Call(_calls.Loop));
                    break;
            }
        }

        foreach (
            var handler in _method.Body.ExceptionHandlers.Where(static one =>
                one.HandlerType is ExceptionHandlerType.Catch or ExceptionHandlerType.Filter
            )
        )
        {
            Before(handler.HandlerStart, Load(depth), Call(_calls.Catch));
        }

        var first = Code[0]; // a loop that begins there must not enter again
        _il.InsertBefore(first, Call(_calls.Enter));
        _il.InsertBefore(first, _il.Create(OpCodes.Stloc, depth));
    }

    /// <summary>Counts what a library does for a call, as far as that depends on its arguments.</summary>
    private void CountCall(Instruction call, MethodReference called)
    {
        var type = called.DeclaringType.GetElementType().FullName;
        var last = called.Parameters.LastOrDefault()?.ParameterType;
        var isObject = last is { IsValueType: false, IsGenericParameter: false, IsByReference: false };
        var start = StartOf(call);
        var copy = CopyMadeBy(call, called);
        if (copy is not null)
        {
            _il.InsertAfter(call, Call(called.Name == "Split" ? _calls.Taken : _calls.Copied));
            if (copy.IsValueType)
                _il.InsertAfter(call, _il.Create(OpCodes.Box, Close(copy, called)));
            _il.InsertAfter(call, _il.Create(OpCodes.Dup));
        }

        var adds = isObject && called.Name is ("AddRange" or "InsertRange" or "UnionWith");
        switch (type, called.Name)
        {
            case ("System.String", "Replace")
                when called.Parameters.Count == 2 && last!.MetadataType == MetadataType.String:
                (call.OpCode, call.Operand) = (OpCodes.Call, _calls.Replace);
                break;
            case ("System.String", "Replace") when called.Parameters.Count == 3 && last!.Name == "StringComparison":
                (call.OpCode, call.Operand) = (OpCodes.Call, _calls.ReplaceAs);
                break;
            // Perhaps made before, elsewhere.
            case ("System.Lazy`1", "get_Value")
                when call.Previous?.OpCode.Code is Op.Ldsfld or Op.Ldfld or Op.Call or Op.Callvirt:
                (call.OpCode, call.Operand) = (
                    OpCodes.Call,
                    _calls.ValueOf(((GenericInstanceType)called.DeclaringType).GenericArguments[0])
                );
                break;
            case ("System.String", "Join")
                when isObject && called.Parameters is [{ ParameterType.MetadataType: MetadataType.String }, _]:
                var joined = AddVariable(_calls.Object);
                _il.InsertAfter(call, Call(_calls.Made));
                Before(
                    call,
                    _il.Create(OpCodes.Stloc, joined),
                    _il.Create(OpCodes.Dup),
                    Load(joined),
                    Call(_calls.Joined),
                    Load(joined)
                );
                break;
            case ("System.String", "Concat") when isObject && called.Parameters.Count == 1:
                _il.InsertAfter(call, Call(_calls.Made));
                Before(call, _il.Create(OpCodes.Dup), Call(_calls.Taken));
                break;
            case ("System.Text.StringBuilder", "Insert")
                when called.Parameters.Count == 3 && last!.MetadataType == MetadataType.Int32:
                (call.OpCode, call.Operand) = (OpCodes.Call, _calls.Insert);
                break;
            case ("System.Text.StringBuilder", "Replace")
                when called.Parameters.Count == 2 && last!.MetadataType == MetadataType.String:
                (call.OpCode, call.Operand) = (OpCodes.Call, _calls.ReplaceIn);
                break;
            case (
                "System.Collections.Generic.List`1",
                "Contains"
                    or "IndexOf"
                    or "LastIndexOf"
                    or "Remove"
                    or "RemoveAt"
            ) when called.Parameters.Count == 1:
                var sought = AddVariable(
                    last!.MetadataType == MetadataType.Int32
                        ? last
                        : ((GenericInstanceType)called.DeclaringType).GenericArguments[0]
                );
                Before(
                    start,
                    _il.Create(OpCodes.Stloc, sought),
                    _il.Create(OpCodes.Dup),
                    Call(_calls.Searched),
                    Load(sought)
                );
                break;
            case ("System.Text.StringBuilder", _) when called.ReturnType.Name == "StringBuilder":
                _il.InsertAfter(call, Call(_calls.Grown));
                if (MakesRoom(called))
                    Reserve(call, called);
                break;
            case var _ when adds:
                Before(start, _il.Create(OpCodes.Dup), Call(_calls.Copied));
                break;
            case ("System.Linq.Enumerable", _)
                when called.ReturnType.GetElementType().Name is "IEnumerable`1" or "IOrderedEnumerable`1":
                if (MakesRoom(called))
                    Reserve(call, called);
                Before(call, Call(_calls.Query));
                break;
            case (_, "IsEnabled") when type.StartsWith("Microsoft.Extensions.Logging.", StringComparison.Ordinal):
                _il.InsertAfter(call, Call(_calls.Always));
                break;
            case (_, not ".ctor")
                when (
                    type.StartsWith("Microsoft.Extensions.Logging.", StringComparison.Ordinal)
                    && called.ReturnType.MetadataType == MetadataType.Void
                ) || type.StartsWith("Microsoft.Extensions.Options.", StringComparison.Ordinal):
                var paused = AddVariable(_calls.Object);
                _il.InsertAfter(call, Call(_calls.Resume));
                _il.InsertAfter(call, Load(paused));
                Before(start, Call(_calls.Pause), _il.Create(OpCodes.Stloc, paused));
                break;
            default:
                if (MakesRoom(called))
                    Reserve(call, called);
                else if (MakesText(called))
                    _il.InsertAfter(call, Call(_calls.Made));
                break;
        }

        if (
            (adds || copy is not null)
            && last is GenericInstanceType { ElementType.FullName: "System.Collections.Generic.IEnumerable`1" } source
        )
        {
            Before(start, Call(_calls.WalkOf(Close(source.GenericArguments[0], called))));
        }
    }

    /// <summary>The type of the array or collection that a call of .NET fills; null if it makes none.</summary>
    private static TypeReference? CopyMadeBy(Instruction call, MethodReference called)
    {
        var owner = called.DeclaringType;
        var isShared =
            owner.Name.StartsWith("Immutable", StringComparison.Ordinal)
            && owner.Name != "ImmutableArray`1"
            && SharesElements().IsMatch(called.Name);
        if (
            !owner.FullName.StartsWith("System.", StringComparison.Ordinal)
            || isShared
            || MakesView().IsMatch(called.Name)
            || MakesRoom(called)
        )
            return null;
        var made = call.OpCode == OpCodes.Newobj && called.HasParameters ? owner : called.ReturnType;
        var isCollection =
            made is ArrayType
            || (made is GenericInstanceType generic && Collection().IsMatch(generic.ElementType.FullName));
        return isCollection || (owner.Name, called.Name) is ("Array", "Clone") ? made : null;
    }

    /// <summary>Puts the type arguments of a call into a type of its signature.</summary>
    private static TypeReference Close(TypeReference type, MethodReference called)
    {
        switch (type)
        {
            case GenericParameter { Type: GenericParameterType.Method } open:
                return ((GenericInstanceMethod)called).GenericArguments[open.Position];
            case GenericParameter open:
                return ((GenericInstanceType)called.DeclaringType).GenericArguments[open.Position];
            case ArrayType array:
                return Close(array.ElementType, called).MakeArrayType(array.Rank);
            case GenericInstanceType generic:
                var closed = new GenericInstanceType(generic.ElementType);
                foreach (var argument in generic.GenericArguments)
                    closed.GenericArguments.Add(Close(argument, called));
                return closed;
            default:
                return type;
        }
    }

    [GeneratedRegex(
        @"^System\.Collections\.(Generic|Concurrent|Frozen|Immutable)\.\w*(Array|List|Dictionary|Set|Queue|Stack|Bag)`\d$"
    )]
    private static partial Regex Collection();

    [GeneratedRegex("^(get_|As[A-Z])")]
    private static partial Regex MakesView();

    [GeneratedRegex("^(Add|Insert|Remove|Replace|SetItem)")]
    private static partial Regex SharesElements();

    /// <summary>Counts the size that a call has as its last argument, or as the one before that.</summary>
    private void Reserve(Instruction call, MethodReference called)
    {
        var start = StartOf(call);
        if (called.Parameters[^1].ParameterType is { MetadataType: not MetadataType.Int32 } last)
        {
            var other = AddVariable(last.MetadataType == MetadataType.Char ? last : _calls.Object);
            Before(start, _il.Create(OpCodes.Stloc, other), Call(_calls.Reserve), Load(other));
        }
        else
        {
            Before(start, Call(_calls.Reserve));
        }
    }

    /// <summary>Puts a static constructor between Pause and Resume, whatever happens in it.</summary>
    private void PauseInside()
    {
        var paused = AddVariable(_calls.Object);
        var first = Code[0];
        var resume = Load(paused);
        var end = _il.Create(OpCodes.Ret);
        foreach (var instruction in Code.Where(static one => one.OpCode == OpCodes.Ret))
            (instruction.OpCode, instruction.Operand) = (OpCodes.Leave, end);
        foreach (var added in new[] { resume, Call(_calls.Resume), _il.Create(OpCodes.Endfinally), end })
            _il.Append(added);
        _il.InsertBefore(first, Call(_calls.Pause));
        _il.InsertBefore(first, _il.Create(OpCodes.Stloc, paused));
        _method.Body.ExceptionHandlers.Add(
            new(ExceptionHandlerType.Finally)
            {
                TryStart = first,
                TryEnd = resume,
                HandlerStart = resume,
                HandlerEnd = end,
            }
        );
    }

    /// <summary>Inserts instructions before another one. Whatever jumps there, jumps to the first of them.</summary>
    private void Before(Instruction instruction, params ReadOnlySpan<Instruction> added)
    {
        var moved = _il.Create(OpCodes.Nop);
        (moved.OpCode, moved.Operand) = (instruction.OpCode, instruction.Operand);
        (instruction.OpCode, instruction.Operand) = (added[0].OpCode, added[0].Operand);
        var last = instruction;
        foreach (var next in added[1..])
        {
            _il.InsertAfter(last, next);
            last = next;
        }

        _il.InsertAfter(last, moved);
    }

    private VariableDefinition AddVariable(TypeReference type)
    {
        var variable = new VariableDefinition(type);
        _method.Body.Variables.Add(variable);
        return variable;
    }

    private Instruction Call(MethodReference method) => _il.Create(OpCodes.Call, method);

    private Instruction Load(VariableDefinition variable) => _il.Create(OpCodes.Ldloc, variable);

    /// <summary>True for an array that the compiler makes once and keeps in a field of its own.</summary>
    private static bool IsKeptForever(Instruction array)
    {
        for (
            var next = array.Next;
            next is not null
                && next.OpCode.FlowControl is not (FlowControl.Branch or FlowControl.Cond_Branch or FlowControl.Return);
            next = next.Next
        )
        {
            if (next.OpCode == OpCodes.Stsfld)
                return ((FieldReference)next.Operand).DeclaringType.Name.StartsWith(
                    "<PrivateImplementationDetails>",
                    StringComparison.Ordinal
                );
        }

        return false;
    }

    private static Instruction[] Targets(Instruction instruction) =>
        instruction.Operand switch
        {
            Instruction target => [target],
            Instruction[] targets => targets,
            _ => [],
        };

    /// <summary>The prefix of a call, or the call itself. Nothing may come between them.</summary>
    private static Instruction StartOf(Instruction call) =>
        call.Previous is { OpCode.OpCodeType: OpCodeType.Prefix } prefix ? prefix : call;

    private static bool MakesText(MethodReference method) =>
        method.ReturnType.MetadataType == MetadataType.String
        || (method.Name == ".ctor" && method.DeclaringType.MetadataType == MetadataType.String);

    private static bool MakesRoom(MethodReference method)
    {
        var hasSize =
            method.Parameters
            is [.., { ParameterType.MetadataType: MetadataType.Int32 }]
                or [
                    { ParameterType.MetadataType: MetadataType.Int32 },
                    { ParameterType: { MetadataType: MetadataType.Char } or { IsValueType: false } },
                ];
        var type = method.DeclaringType;
        return hasSize
            && (
                Sized.Contains(method.Name)
                || (method.Name == "Append" && method.Parameters.Count == 2) // a character, and how often
                || (
                    method.Name == ".ctor"
                    && (
                        type.Namespace.StartsWith("System.Collections", StringComparison.Ordinal)
                        || type.FullName is "System.String" or "System.Text.StringBuilder" or "System.IO.MemoryStream"
                    )
                )
            );
    }
}
