package voting

// LuaAbove defines the Lua function above(a, b), which reports whether the string a follows b in the order of their bytes. Scripts must
// not compare strings with < or >, because these follow the server's locale: in Danish, "aa" comes after "z".
const LuaAbove = `local function above(a, b)
  if a == b then return false end
  local byte = string.byte
  for i = 1, #b do
    local x, y = byte(a, i) or -1, byte(b, i)
    if x ~= y then return x > y end
  end
  return true
end
`
