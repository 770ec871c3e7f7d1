namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Supplies the objects and strings for a long-lived copy that is replaced again and again. Each new copy overwrites
/// the previous copy's objects, in the same order, so that the garbage collector need not move new objects.
/// </summary>
internal sealed class ObjectRecycler
{
    private readonly List<object?> _objects = [];
    private int _used;

    /// <summary>Returns an object of a class. The caller must assign all its fields.</summary>
    public object NextObject(Type type) =>
        Next() is { } old && old.GetType() == type ? old : Replace(RuntimeHelpers.GetUninitializedObject(type));

    /// <summary>Returns an equal string that is not a literal and occurs nowhere else in the copy.</summary>
    public string NextString(string text) => Next() is string old && old == text ? old : Replace(new string(text));

    /// <summary>Ends a copy, and lets go of the objects that it has not used.</summary>
    public void Finish()
    {
        _objects.RemoveRange(_used, _objects.Count - _used);
        _objects.TrimExcess();
        _used = 0;
    }

    private object? Next()
    {
        if (_used == _objects.Count)
            _objects.Add(null);
        return _objects[_used++];
    }

    private T Replace<T>(T created)
        where T : class
    {
        _objects[_used - 1] = created;
        return created;
    }
}
