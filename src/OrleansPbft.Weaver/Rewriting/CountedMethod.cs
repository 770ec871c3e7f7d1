using Mono.Cecil;
using Mono.Cecil.Cil;

namespace OrleansPbft.Weaver;

/// <summary>Has one method count its own work: its call, its loops, its arrays and its exceptions.</summary>
internal sealed class CountedMethod(MethodDefinition method, RuntimeLibrary runtime)
{
    private readonly MethodBody _body = method.Body;
    private readonly ILProcessor _il = method.Body.GetILProcessor();

    /// <summary>True if an earlier build has woven the method so that grains can use it.</summary>
    public static bool IsCounted(MethodDefinition method) =>
        method.Body.Instructions[0].Operand is MethodReference first
        && first.DeclaringType.Namespace.StartsWith(RuntimeLibrary.Name, StringComparison.Ordinal)
        && (first.Name is "Enter" or "Begin" || method.DeclaringType.IsUnspeakable());

    public void AddCounters()
    {
        var depth = AddVariable(method.Module.TypeSystem.Int32);
        var original = _body.Instructions.ToArray();
        var places = original.Index().ToDictionary(static one => one.Item, static one => one.Index);
        var loops = original
            .SelectMany(one => one.Targets().Select(target => (From: places[target], To: places[one])))
            .Where(static loop => loop.From <= loop.To)
            .ToArray();
        foreach (var (place, instruction) in original.Index())
        {
            switch (instruction.OpCode.Code)
            {
                case Code.Ret:
                    _il.Prepend(instruction, Load(depth), Call("Leave"));
                    break;
                case Code.Newarr when !IsKeptForever(instruction):
                    _il.Prepend(instruction, Call("Allocate"));
                    break;
                case Code.Newobj when instruction.Operand is MethodReference { DeclaringType: ArrayType } constructor:
                    _il.Prepend(instruction, ChargeDimensions(constructor.Parameters.Count));
                    break;
                case Code.Localloc:
                    var isInLoop = loops.Any(loop => loop.From <= place && place < loop.To);
                    _il.Prepend(instruction, Call(isInLoop ? "StackInLoop" : "Stack"));
                    break;
                case Code.Tail: // Leave must come after the call
                    instruction.OpCode = OpCodes.Nop;
                    break;
                case Code.Throw:
                    _il.Prepend(instruction, Call("Throw"));
                    break;
                case var _ when instruction.Targets().Any(target => places[target] <= place):
                    _il.Prepend(instruction, Call("Loop"));
                    break;
            }
        }

        foreach (var handler in _body.ExceptionHandlers)
        {
            if (handler.HandlerType is ExceptionHandlerType.Catch or ExceptionHandlerType.Filter)
                _il.Prepend(handler.HandlerStart, Load(depth), Call("Catch"));
        }

        Begin(Call("Enter"), depth);
    }

    /// <summary>Keeps a static constructor out of the count of the call that happens to trigger it.</summary>
    /// <param name="isReplicated">True if it must also run as replicated code when the host triggers it.</param>
    public void Isolate(bool isReplicated)
    {
        var outer = AddVariable(method.Module.TypeSystem.Object);
        var (first, restore, end) = (_body.Instructions[0], Load(outer), _il.Create(OpCodes.Ret));
        foreach (var instruction in _body.Instructions.Where(static one => one.OpCode == OpCodes.Ret))
            (instruction.OpCode, instruction.Operand) = (OpCodes.Leave, end);
        foreach (var handler in _body.ExceptionHandlers)
            handler.HandlerEnd ??= restore;
        foreach (
            var added in new[] { restore, Call(isReplicated ? "End" : "Resume"), _il.Create(OpCodes.Endfinally), end }
        )
            _il.Append(added);
        Begin(Call(isReplicated ? "Begin" : "Pause"), outer);
        _body.ExceptionHandlers.Add(
            new(ExceptionHandlerType.Finally)
            {
                TryStart = first,
                TryEnd = restore,
                HandlerStart = restore,
                HandlerEnd = end,
            }
        );
    }

    /// <summary>Makes a call before the first instruction. A loop that begins there does not repeat it.</summary>
    private void Begin(Instruction call, VariableDefinition result)
    {
        var first = _body.Instructions[0];
        _il.InsertBefore(first, call);
        _il.InsertBefore(first, _il.Create(OpCodes.Stloc, result));
    }

    /// <summary>Charges the product of the lengths on the stack, and leaves them there.</summary>
    private List<Instruction> ChargeDimensions(int rank)
    {
        var lengths = Enumerable.Range(0, rank).Select(_ => AddVariable(method.Module.TypeSystem.Int32)).ToArray();
        return
        [
            .. Enumerable.Reverse(lengths).Select(length => _il.Create(OpCodes.Stloc, length)),
            _il.Create(OpCodes.Ldc_R8, 1.0), // a product of doubles cannot wrap around
            .. lengths.SelectMany(length =>
                new[] { Load(length), _il.Create(OpCodes.Conv_R8), _il.Create(OpCodes.Mul) }
            ),
            _il.Create(OpCodes.Conv_I),
            Call("Allocate"),
            _il.Create(OpCodes.Pop),
            .. lengths.Select(Load),
        ];
    }

    private VariableDefinition AddVariable(TypeReference type)
    {
        var variable = new VariableDefinition(type);
        _body.Variables.Add(variable);
        return variable;
    }

    private Instruction Call(string name) =>
        _il.Create(OpCodes.Call, method.Module.ImportReference(runtime.Method(name)));

    private Instruction Load(VariableDefinition variable) => _il.Create(OpCodes.Ldloc, variable);

    /// <summary>True for an array that the compiler makes once and keeps in a field of its own.</summary>
    private static bool IsKeptForever(Instruction array)
    {
        for (var next = array.Next; next is not null; next = next.Next)
        {
            if (next.OpCode == OpCodes.Stsfld)
                return ((FieldReference)next.Operand).DeclaringType.Name == "<PrivateImplementationDetails>";
            if (next.OpCode.FlowControl is FlowControl.Branch or FlowControl.Cond_Branch or FlowControl.Return)
                break;
        }

        return false;
    }
}
