namespace OrleansPbft.Weaver;

/// <summary>
/// Describes how the exception handlers of a method are nested. .NET runs a handler on top of the frames that have
/// thrown, so handlers matter for the depth limit that keeps a grain call within its stack.
/// </summary>
internal sealed class HandlerRegions
{
    private readonly Dictionary<Instruction, int> _indexes;

    public HandlerRegions(MethodBody body)
    {
        _indexes = body.Instructions.Index().ToDictionary(static pair => pair.Item, static pair => pair.Index);

        // The table lists inner handlers before the handlers around them (ECMA-335, II.19).
        var handlers = body.ExceptionHandlers;
        Levels = CountLevels(handlers);
        var catches = handlers
            .Where(static handler => handler.HandlerType is ExceptionHandlerType.Catch or ExceptionHandlerType.Filter)
            .ToList();
        var exits = body
            .Instructions.Where(static instruction => instruction.OpCode == OpCodes.Leave)
            .ToLookup(leave => catches.FindLast(handler => IsIn(handler, leave) && !IsIn(handler, leave.Targets()[0])));
        CatchBlocks = catches.ConvertAll(handler => new CatchBlock(
            handler,
            handlers.Any(outer => IsIn(outer, handler.TryStart)),
            [.. exits[handler]]
        ));
    }

    /// <summary>
    /// What the method adds to a call's depth: the number of exceptions that its handlers can hold on the stack at
    /// once, and at least 1. An exception takes far more stack than an ordinary frame.
    /// </summary>
    public int Levels { get; }

    public IReadOnlyList<CatchBlock> CatchBlocks { get; }

    private int CountLevels(IEnumerable<ExceptionHandler> handlers)
    {
        List<(Instruction Start, int Levels)> inner = [];
        foreach (var handler in handlers)
        {
            // A handler that throws keeps its exception, and those that led to it, on the stack.
            var levels =
                1 + MostIn(handler.TryStart, handler.TryEnd) + MostIn(handler.HandlerStart, handler.HandlerEnd);
            inner.Add((handler.HandlerStart, levels));
        }

        return inner.Select(static handler => handler.Levels).Append(1).Max();

        int MostIn(Instruction start, Instruction? end) =>
            inner.Select(handler => IsBetween(start, end, handler.Start) ? handler.Levels : 0).Append(0).Max();
    }

    private bool IsIn(ExceptionHandler handler, Instruction instruction) =>
        IsBetween(handler.HandlerStart, handler.HandlerEnd, instruction);

    /// <param name="end">The first instruction after the range; null at the end of the method.</param>
    private bool IsBetween(Instruction start, Instruction? end, Instruction instruction) =>
        _indexes[start] <= _indexes[instruction] && (end is null || _indexes[instruction] < _indexes[end]);
}

/// <summary>A catch block, with the places where its exception leaves the stack.</summary>
/// <param name="IsInHandler">True if the try block is itself inside a catch or finally block.</param>
/// <param name="Exits">The jumps that leave this catch block, and no catch block around it.</param>
internal sealed record CatchBlock(ExceptionHandler Handler, bool IsInHandler, IReadOnlyList<Instruction> Exits);
