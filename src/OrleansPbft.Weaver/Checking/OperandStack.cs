namespace OrleansPbft.Weaver;

/// <summary>Follows values through the evaluation stack of a method.</summary>
internal static class OperandStack
{
    /// <summary>
    /// Returns the instructions that can pop the value which <paramref name="producer"/> pushes, each with the position
    /// of that value among its operands.
    /// </summary>
    public static IEnumerable<(Instruction Instruction, int Index)> ConsumersOf(Instruction producer)
    {
        // Depth is the number of values above the followed value, before the instruction Next runs.
        var pending = new Stack<(Instruction Next, int Depth)>([(producer.Next, 0)]);
        HashSet<(Instruction, int)> seen = [];
        while (pending.TryPop(out var value))
        {
            var (next, depth) = value;
            if (next is null || !seen.Add(value))
                continue;
            var index = Pops(next) - 1 - depth;
            if (index >= 0 && next.OpCode != OpCodes.Dup)
            {
                yield return (next, index);
                continue;
            }

            if (index >= 0)
                pending.Push((next.Next, 0));
            var fallsThrough =
                next.OpCode.FlowControl is not (FlowControl.Branch or FlowControl.Return or FlowControl.Throw);
            foreach (var successor in next.Targets().Concat(fallsThrough ? [next.Next] : []))
                pending.Push((successor, depth - Pops(next) + Pushes(next)));
        }
    }

    /// <summary>
    /// Returns the instructions that can push the named argument of a call; empty if the called method has no such
    /// parameter.
    /// </summary>
    public static List<Instruction> ProducersOf(MethodDefinition method, Instruction call, string parameterName)
    {
        var parameters = ((MethodReference)call.Operand).Resolve().Parameters;
        if (parameters.FirstOrDefault(parameter => parameter.Name == parameterName) is not { } found)
            return [];
        var operand = (call, Pops(call) - parameters.Count + found.Index);
        return
        [
            .. method.Body.Instructions.Where(producer =>
                producer.OpCode != OpCodes.Dup && Pushes(producer) > 0 && ConsumersOf(producer).Contains(operand)
            ),
        ];
    }

    /// <summary>Finds instructions, after expanding short forms such as <c>ldloc.0</c> so that they have explicit operands.</summary>
    public static IEnumerable<InstructionSite> Find(MethodDefinition method, Func<Instruction, bool> isSought)
    {
        method.Body.SimplifyMacros();
        return method.Body.Instructions.Where(isSought).Select(found => new InstructionSite(method, found));
    }

    /// <summary>The parameter that an operand of a call becomes; null for the receiver.</summary>
    public static ParameterDefinition? ParameterOf(Instruction call, int index) =>
        (MethodReference)call.Operand is var called && called.HasThis && call.OpCode != OpCodes.Newobj
            ? called.Parameters.ElementAtOrDefault(index - 1)
            : called.Parameters[index];

    /// <summary>
    /// Returns the declared type of the variable, field, parameter or result that receives an instruction's operand;
    /// null if the instruction does not pass the operand on.
    /// </summary>
    /// <remarks>Call <c>SimplifyMacros</c> on the method first.</remarks>
    public static TypeReference? TargetOf(MethodDefinition method, Instruction consumer, int index) =>
        (consumer.OpCode.Code, consumer.Operand) switch
        {
            (Code.Ret, _) => method.ReturnType,
            (Code.Stloc, VariableDefinition variable) => variable.VariableType,
            (Code.Starg, ParameterDefinition parameter) => parameter.ParameterType,
            (Code.Stfld or Code.Stsfld, FieldReference field) when index == Pops(consumer) - 1 => field.FieldType.At(
                field
            ),
            (Code.Call or Code.Callvirt or Code.Newobj, MethodReference called) => ParameterOf(consumer, index)
                ?.ParameterType.At(called),
            _ => null,
        };

    /// <summary>True if an instruction only compares or discards its operand.</summary>
    public static bool OnlyTests(Instruction consumer) =>
        consumer.OpCode.FlowControl == FlowControl.Cond_Branch
        || consumer.OpCode.Code is Code.Pop or Code.Ceq or Code.Cgt_Un;

    private static int Pops(Instruction instruction) =>
        instruction.OpCode.StackBehaviourPop switch
        {
            StackBehaviour.Pop0 => 0,
            StackBehaviour.Varpop when instruction.Operand is IMethodSignature called => called.Parameters.Count
                + (called.HasThis && instruction.OpCode != OpCodes.Newobj ? 1 : 0),
            var operands => operands.ToString().Split('_').Length, // such as Popref_pop1
        };

    private static int Pushes(Instruction instruction) =>
        instruction.OpCode.StackBehaviourPush switch
        {
            StackBehaviour.Push0 => 0,
            StackBehaviour.Push1_push1 => 2,
            StackBehaviour.Varpush
                when ((IMethodSignature)instruction.Operand).ReturnType.GetElementType().MetadataType
                    == MetadataType.Void => 0,
            _ => 1,
        };
}
